const queue = require('./queue');
setInterval(() => queue.lMove('waiting', 'done', 'LEFT', 'RIGHT').catch(() => {}), 200);

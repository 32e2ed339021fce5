// While Redis is away, commands fail at once. The client connects again by itself.
const queue = require('redis').createClient({socket: {host: process.env.QUEUE_HOST}, disableOfflineQueue: true});
queue.on('error', error => console.log(`queue: ${error.message}`));
queue.connect();
module.exports = queue;

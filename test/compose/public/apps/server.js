// Keeps notes in the store that STORE names. POST / adds a note, and GET / lists the version and the notes.
const express = require('express');
const fs = require('fs');
const { promisify } = require('util');

const VERSION = 'version-1';
const env = process.env;

const stores = {
  async redis(note) {
    const client = require('redis').createClient({ socket: { host: 'redis', reconnectStrategy: () => new Error('no Redis') } });
    await client.on('error', console.error).connect();
    if (note) {
      await client.sAdd('notes', note);
      await client.save();
    }
    return client.sMembers('notes').finally(() => client.disconnect());
  },

  async mysql(note) {
    const password = fs.readFileSync(env.DATABASE_PASSWORD, 'utf8').trim();
    const connection = require('mysql')
      .createConnection({ host: env.DATABASE_HOST, user: env.DATABASE_USER, database: env.DATABASE_DB, password })
      .on('error', console.error);
    const query = promisify(connection.query).bind(connection);
    await query('CREATE TABLE IF NOT EXISTS notes (note text)');
    if (note) await query('INSERT INTO notes VALUES (?)', [note]);
    const rows = await query('SELECT note FROM notes').finally(() => connection.end());
    return rows.map((row) => row.note);
  },

  async backend(note) {
    const response = await fetch('http://backend/', note ? { method: 'POST', body: new URLSearchParams({ note }) } : {});
    if (!response.ok) throw new Error(await response.text());
    return (await response.text()).split('\n');
  },
};

process.on('SIGTERM', () => process.exit(0));
express()
  .use(express.urlencoded({ extended: false }))
  .all('/', (request, response, next) =>
    stores[env.STORE](request.body?.note).then((notes) => response.send([VERSION, ...notes, ''].join('\n')), next))
  .listen(env.PORT);

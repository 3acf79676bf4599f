// Moves money between two accounts in SQLite, and responds with their sum. Its arguments are the package, and
// `careless` to leave out the transaction.

import { mkdirSync } from 'node:fs';
import { createServer } from 'node:http';

const [name, style] = process.argv.slice(2);
const { DatabaseSync, default: Database } = await import(name);

mkdirSync('data', { recursive: true });
const db = new (DatabaseSync ?? Database)('data/bank.db');
db.exec(`PRAGMA journal_mode = WAL;
  CREATE TABLE IF NOT EXISTS accounts (name PRIMARY KEY, balance, since DEFAULT CURRENT_TIMESTAMP);
  INSERT OR IGNORE INTO accounts (name, balance) VALUES ('ann', 100), ('bob', 0)`);
const add = db.prepare('UPDATE accounts SET balance = balance + ? WHERE name = ?');
const report = db.prepare('SELECT sum(balance) AS sum, min(since), random() % 1000 FROM accounts');

createServer((_, response) => {
  if (style !== 'careless') db.exec('BEGIN IMMEDIATE');
  add.run(-10, 'ann');
  add.run(10, 'bob');
  if (style !== 'careless') db.exec('COMMIT');
  const body = JSON.stringify(report.get());
  // The log is part of the trace, so a real time or random number changes the trace hash.
  console.log(body);
  response.end(body);
}).listen(80);

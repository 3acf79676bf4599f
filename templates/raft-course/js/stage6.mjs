// Stage 6, persistence: every change to the term, the vote or the log is on disk before another
// node or a client hears of it.

import fs from 'node:fs';
import { Reads } from './stage5.mjs';

const directory = process.env.DSYS_DIR;

export class Persistence extends Reads {
  file = fs.openSync(`${directory}/raft.jsonl`, 'a+');

  start() {
    // A new file only survives a power cut if its directory is synced too.
    fs.fsyncSync(fs.openSync(directory, 'r'));
    this.recover();
    super.start();
  }

  recover() {
    const bytes = fs.readFileSync(this.file);
    // A power cut can tear the last line: it may lack its end, or have zeros in the middle. Nobody has
    // heard of that change, because it was not synced.
    const zero = bytes.indexOf(0);
    const length = bytes.subarray(0, zero === -1 ? undefined : zero).lastIndexOf('\n') + 1;
    fs.ftruncateSync(this.file, length);
    fs.fsyncSync(this.file);
    for (const line of bytes.toString('utf8', 0, length).split('\n').slice(0, -1)) {
      const record = JSON.parse(line);
      if ('entries' in record) this.log.splice(record.index, Infinity, ...record.entries);
      else super.setTerm(record.term, record.votedFor);
    }
  }

  save(record) {
    fs.appendFileSync(this.file, `${JSON.stringify(record)}\n`);
    fs.fsyncSync(this.file);
  }

  setTerm(term, votedFor) {
    this.save({ term, votedFor });
    super.setTerm(term, votedFor);
  }

  writeLog(index, entries) {
    this.save({ index, entries });
    super.writeLog(index, entries);
  }
}

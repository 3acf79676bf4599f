// Imported into a measured process: at its end, prints on stderr the most memory that it has used, in KiB.

process.once('beforeExit', () => process.stderr.write(`${process.resourceUsage().maxRSS}\n`));

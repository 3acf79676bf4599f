// Serves Waline in one process.

// This package calibrates an accurate clock in a busy loop, which dsys would refuse.
const check = require.resolve('w3c-hr-time/lib/clock-is-accurate');
require(check);
require.cache[check].exports = false;

const { createServer } = require('node:http');
const waline = require('@waline/vercel');

createServer(waline()).listen(8080);

// The types of `import … from 'dsys'`.

/// <reference path="./globals.d.ts" />

export * from '../../dist/lib/database/client/connect.js';

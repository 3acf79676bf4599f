// The types of `import … from 'dsys/sim'`.

/// <reference path="./globals.d.ts" />

export * from '../../dist/lib/simulation/programs/simulate.js';

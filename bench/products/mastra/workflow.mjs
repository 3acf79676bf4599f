// A workflow that waits for the approval of a refund, and then computes its amount.

import { Mastra } from '@mastra/core';
import { createStep, createWorkflow } from '@mastra/core/workflows';
import { PostgresStore } from '@mastra/pg';
import { z } from 'zod';

const refund = z.object({ amount: z.number() });
const schemas = { inputSchema: refund, outputSchema: refund };

const approve = createStep({
  id: 'approve',
  ...schemas,
  execute: ({ inputData, resumeData, suspend }) => (resumeData?.approved ? inputData : suspend({})),
});
const deductFee = createStep({
  id: 'deduct-fee',
  ...schemas,
  execute: ({ inputData }) => ({ amount: inputData.amount - 1 }),
});
const refunds = createWorkflow({ id: 'refunds', ...schemas })
  .then(approve)
  .then(deductFee)
  .commit();

const storage = new PostgresStore({
  id: 'main',
  connectionString: process.env.DATABASE_URL,
  disableInit: true,
});
export const workflow = new Mastra({ storage, workflows: { refunds } }).getWorkflow('refunds');

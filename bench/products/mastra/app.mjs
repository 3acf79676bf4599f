// Starts and resumes a workflow of Mastra over HTTP.

import express from 'express';
import { workflow } from './workflow.mjs';

const app = express().use(express.json());
app.post('/refunds/:runId', async ({ params: { runId }, body }, response) => {
  const run = await workflow.createRun({ runId });
  const { status } = await run.start({ inputData: body });
  response.status(status === 'failed' ? 500 : 200).json({ status });
});
app.post('/refunds/:runId/approve', async ({ params: { runId } }, response) => {
  const run = await workflow.createRun({ runId });
  const { status } = await run.resume({ step: 'approve', resumeData: { approved: true } });
  response.status(status === 'failed' ? 500 : 200).json({ status });
});
app.listen(8080);

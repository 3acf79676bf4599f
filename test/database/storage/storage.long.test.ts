// The file storage fulfils the storage contract.

import { storageContract } from '../../foundation/io/storage.contract.ts';
import { FileHarness } from './file-harness.ts';

storageContract('files', () => FileHarness.make());

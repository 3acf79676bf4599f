// The file storage fulfils the storage contract.

import { storageContract } from '../../foundation/ports/storage.contract.ts';
import { FileHarness } from './file-harness.ts';

storageContract('files', () => FileHarness.make());

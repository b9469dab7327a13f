/** A machine without drop-in files, on which nothing can be written. */
import type { ConfigFiles } from './config-files.ts';

const refuse = (): Promise<never> => Promise.reject(new Error('this test has no file system'));

export const noConfigFiles: ConfigFiles = {
  uid: 0,
  list: async () => [],
  read: refuse,
  put: refuse,
  append: refuse,
  realPath: refuse,
  touch: refuse,
  makeDirectory: refuse,
  remove: refuse,
  removeTree: refuse,
  removeIfEmpty: refuse,
};

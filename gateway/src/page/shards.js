// The list of shards.

import { coloured } from "./elements.js";

const HASHES = 2 ** 32;

const share = ({ range }) => (range.last - range.first + 1) / HASHES;
const rounded = (number) => number.toLocaleString(undefined, { maximumFractionDigits: 1 });

export const SHARDS = {
  name: "shards",
  pageRows: 10,
  columns: {
    prefix: { value: ({ prefix }) => prefix },
    owner: { value: ({ owner }) => owner ?? "", show: ({ owner }) => owner ?? coloured("nobody", "unsure") },
    backup: { value: ({ backup }) => backup ?? "", show: ({ backup }) => backup ?? coloured("none", "quiet") },
    epoch: { value: ({ epoch }) => epoch },
    share: { value: share, show: (shard) => `${rounded(100 * share(shard))} %` },
    keys: { value: ({ keys }) => keys, show: ({ keys }) => keys.toLocaleString() },
    "writes a second": { value: ({ writes_per_second }) => writes_per_second, show: ({ writes_per_second }) => rounded(writes_per_second) },
  },
  filters: {
    "without an owner": ({ owner }) => owner === null,
    "without a backup": ({ backup }) => backup === null,
  },
};

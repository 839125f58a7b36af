package mutedb

// The tests are in another package, because they use the whole store. They need these names.

const MuteBatch = muteBatch

package logdb

// The tests are in another package, because they use the whole store. They need these names.

type FileChunkRow = fileChunkRow
type FileRow = fileRow

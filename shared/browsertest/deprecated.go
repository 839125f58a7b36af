package browsertest

// Patience is the former name of [Limit].
//
// Deprecated: use [Limit].
const Patience = Limit

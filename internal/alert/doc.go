// Package alert groups the rules about alerts that the store, the functions and the commands must apply alike: their
// IDs, which alert a record joins, queries, matching values, owners and mute rules. It also has the formats in which
// alerts are exported.
package alert

// Package sitelog exchanges the entries of the site log with the peers, such as notes, owners, steps in a case and
// indicators. It also stores the files that entries name, and fetches missing ones from the peers.
// docs/design/site-log.md describes the guarantee, and which sites get an entry.
//
// # Protocol
//
//  1. A site stores a change and its entry in one transaction. The entry gets the next position in the log. Each
//     transaction locks the end of the log, so entries appear in the order of their positions, and a reader cannot miss
//     one.
//  2. Each heartbeat contains the last position (log_position). A new entry causes an extra heartbeat.
//  3. A peer that lacks entries requests them in pages of at most pace.MaxPage bytes.
//  4. The site returns the entries that the peer may read, each signed by its author. The console marks a changed one
//     with "signature not verified".
//  5. In one transaction, the peer stores the entries and its new position. It skips entries that it already has.
//
// If a peer joins a case or an old alert changes, the site moves its entries to the end of the log. The participants of
// a case forward each other's entries, so a case does not depend on a site that is away. Each computes the state of the
// case with [federation.MergeCase].
//
// A new peer skips the timelines of old alerts. After a join, a wider gate, a hold or a restore, the site searches the
// entries that the peer lacks, one step per request, and offers them to this peer alone: see package loggap.
//
// While the origin of an alert or an indicator is away, the other sites offer its entries at a second position, to the
// sites that the origin has named. See forward.go, catchup.go and docs/design/lost-site.md.
//
// The clocks of the sites differ, so a timeline is sorted by a Lamport clock ([federation.Entry.Order]), and then by
// site and ID.
//
// Only an erasure or the recall of an indicator changes an entry. The signature of the entry covers its content, so an
// erasure repeats and signs the remaining fields. A site keeps these fields in place of the entry, even if the entry
// has not arrived yet, and so never stores it again.
//
// # Special cases
//
//   - A site detects that its database was restored when a peer asks for a position beyond the end of its log. The
//     peers return the lost entries, and the site checks its own signature on them.
//   - An entry of an unknown kind is stored, and shown as coming from a newer version. After the upgrade, the
//     site derives its data from the entry again: see package logrules.
//   - An entry that shortens or withdraws an indicator is kept as long as the entries that it replaces, so a site that
//     joins later gets the last state.
//   - A restore can lose an invitation to a case while the invited site has only read the earlier entries. That site
//     keeps them, does not participate, and gets no further ones until it is invited again.
//   - The entries of a forgotten site stay. If the site returns, its log is read from the start.
//   - An entry that arrives before its alert or case stays hidden until then, for at most 30 days.
//   - If a peer reopens a case that this site has deleted, this site gets the case and its entries again.
//   - The answer to an erasure goes only to the site that ordered it.
//   - An entry that a peer may not send is rejected, logged, and counted in aurora_log_entries_rejected_total.
//
// # Files
//
// An entry contains only the name, size and SHA-256 of a file. A site fetches the content when somebody opens the file
// there, in parts of about 0.1 s, so that alerts need not wait. The file of an alert comes from its origin, which first
// fetches it if it was attached at another site. The file of a case comes from any participant that has it.
//
// A site to which a case is offered fetches its files at once, smallest first. If it accepts the case, it also fetches
// later files until the case is closed. After an outage or a restart, it continues within a minute. A file that would
// exceed FILES_MAX_MB is fetched only when somebody opens it.
//
// A site checks the SHA-256 of the whole file before it sends the last bytes of a download. If the content is wrong,
// the download fails, and the next attempt asks another site. If no reachable site has the file, the error names the
// sites that were asked, and the links that are down.
package sitelog

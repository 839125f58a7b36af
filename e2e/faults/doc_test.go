//go:build linux

// Package faults_test is the fault suite. It disturbs a mesh, in direct and in relay mode, and checks the guarantee in
// two ways. Schedules of faults under load show that each alert is stored once at exactly the sites that should have
// it. Histories apply many features and faults to a few alerts: see histories/README.md.
//
// For a schedule, a primary with PostgreSQL and two secondary sites with SQLite run as real processes, connected through
// proxies. Each raises 20 alerts per second with all severities and labels, every tenth twice. They also write notes,
// attach files and offer cases.
//
//	AURORAMESH_FAULTS=1 go test -v -count=1 -timeout 2h ./e2e/faults
//
// The suite needs Linux, PostgreSQL and two idle processors. The faults disk-full and disk-freed need root to mount a
// disk. These variables change a run:
//
//   - AURORAMESH_FAULTS_SEED repeats the run that printed this seed.
//   - AURORAMESH_FAULTS_FOR is the duration of each test. The default, 5m, fits 30 faults.
//   - AURORAMESH_FAULTS_ONLY and AURORAMESH_FAULTS_WITHOUT name the faults to use or omit, separated by commas.
//   - AURORAMESH_FAULTS_DIR keeps the databases in this directory. A failed test keeps its logs in any case.
//
// # Faults
//
// Faults can overlap, but not in the same part of a site. These affect a link:
//
//   - cut, black-hole: the proxy closes and rejects connections, or silently drops all data.
//   - slow-line: a round trip takes 200 ms, with stalls of a second.
//   - name-taken: another NATS server uses the name of the site, which disconnects it four times per second.
//
// These affect a site:
//
//   - slow-peer: alertsink is suspended with SIGSTOP.
//   - hub-killed, leaf-killed, nats-killed: the NATS server is killed, in the first two with all functions.
//   - function-killed: a process of functions is killed during a burst of alerts.
//   - jetstream-off, jetstream-deleted: the NATS server restarts without JetStream, or without its store.
//   - power-lost: the NATS server is killed, and loses up to the last 20 s.
//   - disk-full, disk-freed: the disk of JetStream is full for a while. Then the server restarts, with disk-freed only
//     if its health check fails.
//   - duplicates: up to 100 alerts are sent again, undetected by NATS.
//   - clock-ahead, clock-behind: the clock of NATS and the functions steps by an hour, and back. This needs amd64.
//   - exchange-switched: a site changes between direct and relay mode, and back.
//   - database-stopped: PostgreSQL is killed and restarted after 30 s.
//   - restored, restored-server: SQLite or PostgreSQL returns to an older copy. At the end, the sensors repeat their
//     records.
//   - failover: PostgreSQL is killed, and a streaming replica that lags replaces it. The functions keep running.
//   - database-locked: another process locks SQLite.
//
// # With a standby
//
// TestMeshWithStandbyLosesNoAlert runs both modes with site-b as the standby. Its sites are set up with init, invite and
// join, so they use TLS, the permissions of a deployment and the roster. The faults of a link affect the connection to
// the primary. These faults replace hub-killed and name-taken:
//
//   - primary-lost, standby-lost: the NATS server of the hub is killed with all functions.
//   - primary-frozen: these processes are suspended with SIGSTOP.
//   - hubs-cut: the link between the primary and the standby is cut.
//
// Before the random schedule, each of them occurs alone under load, and lasts until site-c has moved to the other hub and
// exchanged alerts with it. After the schedule, site-c must return to the primary. The log shows each move.
//
// # With more sites
//
// TestSitesOfSmallAndLargeMeshLoseNoAlert and TestSixSitesWithStandbyLoseNoAlert run the random schedule in direct mode
// with four and six such sites, and less load per site. Some of them run a build that adds 24 to its number of peers.
// This tests the rates and timeouts of a large mesh, but not its load.
//
// # A guest
//
// A guest joins after two thirds of the faults, and must get the earlier alerts and entries. It is lost after the faults,
// and the others forget it. They must still exchange their alerts.
//
// # A lost site
//
// After the faults, site-c is cut off. The guest raises alerts, takes one, writes notes and adds an indicator. When the
// primary has these, the guest is killed for good, and the cut ends. All remaining sites must then have each once.
// Each adds a note and a file to the alert, which the others must get.
//
// TestReturnOfLostSiteRepeatsNothing loses a secondary site or the primary in this way, and starts it again, also from
// a backup. No site may store or notify anything twice.
//
// # Notifications and calls
//
// Each site has a webhook and an own function for critical alerts, and the log counts their requests. None may be
// missed unless the site has lost its streams, and a repeated one must be recognisable.
//
// # Problems
//
// During the faults, the sites take turns to raise an alert with a note. If a site lacks one of them after a minute,
// some site must name an urgent problem. After the repair, none may name any. TestOverdueWorkIsNamedUntilItsRepair keeps
// single faults for longer than this minute.
//
// # Single faults
//
// TestTenFailoversLeakNothingAndNeedNoPerson also limits the repetitions. The tests whose names begin with TestServe run
// two sites with "auroramesh serve": with clocks that are two hours or 400 days wrong, a full disk, and restores.
//
// # The check
//
// At the end, the program in the folder check reads the databases. It fails if alerts or notes are lost, duplicated,
// changed or wrongly shared, or if sites disagree on a case. The test also opens every attached file at every site that
// lists it; only a restore of the sole copy may lose one. TestCheckFindsLostAndDuplicatedAlertsOfBrokenBuilds proves
// that the check detects deliberately broken builds.
package faults_test

// Package appliance holds the design of Signalbox as folders. It has no code of its own; its tests enforce the rules that
// apply to the whole module, such as the direction of imports.
//
//   - server and daemonhost are the two composition roots, and config and daemonconfig their settings.
//   - agent, room and archive are the three planes. They do not import each other.
//   - ops keeps the server alive: backups, recovery, disk space, diagnosis.
//   - kit has small helpers that know no domain.
//   - appliancetest starts a whole server for tests, and e2e has the tests that use one.
//   - The other folders, such as access, audit, attention and notify, are what the planes share.
package appliance

// Package snapshot backs one directory up into another. It records each state of the source once, and derives everything else from two
// such records. The destination holds a plain copy of one snapshot, and alone is enough to list, verify, restore and expire.
//
// A run has three steps. [Source.Scan] describes the source. [Backup.Take] fetches what the destination lacks from an [Origin], reads
// it back, and only then writes the [Snapshot]. Last it brings the plain copy to that snapshot, by renames.
//
// Paths are relative, separated by "/", and spelled as package beneath spells them. docs/dev/snapshots.md has the format and the invariants.
package snapshot

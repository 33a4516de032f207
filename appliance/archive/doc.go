// Package archive holds what both ends of the archive plane share: the plans of jobs, index sets, progress, identities,
// digests, capabilities, default policies and the stored form of messages. It does no I/O.
package archive

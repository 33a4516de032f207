// Package ops groups the packages that keep the server alive, whatever its planes do: backups and recovery, disk space and
// retention, the master secret, and the diagnosis of the machine. It has no code of its own.
package ops

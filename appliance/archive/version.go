package archive

import "fmt"

// The version of the protocol. A server and a daemon work together only at the same minor, so each change of the protocol raises it
// and needs no code for the version before (archive 2.1).
const (
	Major = 2
	Minor = 2
)

// Mismatch says which side must be upgraded before a daemon and a server of these minors work together; "" if neither.
func Mismatch(daemon string, daemonMinor, serverMinor uint32) string {
	switch {
	case daemonMinor < serverMinor:
		return fmt.Sprintf("daemon %s is older than the server and gets no jobs: upgrade it", daemon)
	case daemonMinor > serverMinor:
		return fmt.Sprintf("daemon %s is newer than the server and waits: upgrade the server", daemon)
	}
	return ""
}

// Package installed knows where the packages and `make install` put the service; see deploy/.
package installed

import (
	"os"
	"path/filepath"
)

// The user and the places of the service.
const (
	User       = "signalbox"
	DataDir    = "/var/lib/signalbox"
	ConfigFile = "/etc/signalbox/signalbox.toml"
	SecretFile = "/etc/signalbox/secret.key"
	DaemonFile = "/etc/signalbox/daemon.toml"
)

// Service holds the places of an installed service.
type Service struct{ DataDir, ConfigFile, SecretFile string }

// Find returns the service if it is set up and this process is the installed command, and otherwise nil. So a binary that was
// built in a clone, or by a test, never reaches the service unless it is told to.
func Find() *Service {
	if !isInstalledCommand() {
		return nil
	}
	// The data directory may be lost, and a machine that only runs a daemon has /etc/signalbox too.
	for _, path := range []string{DataDir, SecretFile} {
		if _, err := os.Lstat(path); err == nil {
			return &Service{DataDir: DataDir, ConfigFile: ConfigFile, SecretFile: SecretFile}
		}
	}
	return nil
}

// FindDaemon returns the configuration file of the daemon's service on the same terms, and otherwise "".
func FindDaemon() string {
	if _, err := os.Stat(DaemonFile); err != nil || !isInstalledCommand() {
		return ""
	}
	return DaemonFile
}

func isInstalledCommand() bool {
	self, err := os.Executable()
	return err == nil && (SameFile(self, "/usr/bin/signalbox") || SameFile(self, "/usr/local/bin/signalbox"))
}

// Resolve makes paths of the configuration absolute as the service sees them: it runs in its data directory.
func (s *Service) Resolve(paths ...*string) {
	for _, path := range paths {
		if *path != "" && !filepath.IsAbs(*path) {
			*path = filepath.Join(s.DataDir, *path)
		}
	}
}

// SameFile reports whether both paths lead to one existing file.
func SameFile(a, b string) bool {
	first, errA := os.Stat(a)
	second, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(first, second)
}

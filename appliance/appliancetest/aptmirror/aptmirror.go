// Package aptmirror tells tests where this machine gets its Debian packages.
package aptmirror

import (
	"errors"
	"os"
	"os/exec"
	"regexp"
	"strings"
)

// ErrNone means that the machine has no such mirror.
var ErrNone = errors.New("this needs Debian, with a mirror in the sources of apt")

// Find returns the mirror that the machine gets its own release from.
func Find() (string, error) {
	release, _ := os.ReadFile("/etc/os-release")
	codename := regexp.MustCompile(`(?m)^VERSION_CODENAME=(\w+)`).FindSubmatch(release)
	if codename == nil || !regexp.MustCompile(`(?m)^ID=debian$`).Match(release) {
		return "", ErrNone
	}
	out, err := exec.Command("apt-get", "indextargets", "--no-release-info", "--format", "$(REPO_URI)",
		"Release: "+string(codename[1]), "Component: main", "Identifier: Packages").Output()
	if uris := strings.Fields(string(out)); err == nil && len(uris) > 0 {
		return uris[0], nil
	}
	return "", ErrNone
}

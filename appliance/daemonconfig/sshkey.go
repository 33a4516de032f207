package daemonconfig

import (
	"fmt"
	"regexp"
)

// SSHKey is an [[ssh_key]]: a key with which this machine pulls from another one's outbox by rsync.
type SSHKey struct {
	// Name is what routes call it.
	Name string `toml:"name"`
	// File holds the private key, without a passphrase.
	File string `toml:"file"`
	// Outbox is the path of the outbox root on the other machine; empty for a key that rrsync confines to it.
	Outbox string `toml:"outbox"`
}

// farPath is a path that the other machine's shell and rsync take as it is, whatever their versions.
var farPath = regexp.MustCompile(`^[A-Za-z0-9_/][A-Za-z0-9_/.+@-]*$`)

func (v *validator) sshKeys(keys []SSHKey) {
	names := map[string]bool{}
	for i, k := range keys {
		at := fmt.Sprintf("ssh_key %d (%s)", i+1, k.Name)
		v.uniqueID(at, "name", k.Name, names, "key")
		v.require(at+" file", k.File, "must be set: the file of the private key")
		if k.Outbox != "" && !farPath.MatchString(k.Outbox) {
			v.add(at+" outbox", "must be of letters, digits and / _ . + @ -, not beginning with one of the last four, got %q; for any other path "+
				"confine the key to it with rrsync and leave this empty", k.Outbox)
		}
	}
}

func renderSSHKeys(line func(format string, args ...any), keys []SSHKey) {
	line("")
	line("# Keys with which this machine pulls from another one by rsync over ssh. outbox is the path of the outbox root over there;")
	line("# empty for a key that rrsync confines to it.")
	if len(keys) == 0 {
		line("# [[ssh_key]]")
		line("# name = \"seedbox\"")
		line("# file = \"/var/lib/signalbox-daemon/seedbox.key\"")
		line("# outbox = \"\"")
	}
	for _, k := range keys {
		line("[[ssh_key]]")
		line("name = %q", k.Name)
		line("file = %q", k.File)
		line("outbox = %q", k.Outbox)
	}
}

package valid

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
)

// What passes these means nothing to a shell, to a parser of options or to ssh's own files.
var (
	sshHost = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9._-]*$`)
	sshUser = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9._@-]*$`)
	sshKey  = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]*$`)
	hostKey = regexp.MustCompile(`^([a-z0-9-]+) ([A-Za-z0-9+/]+=*)$`)
)

// HostKeyTypes are the types of host keys that can be pinned, the best first.
var HostKeyTypes = []string{"ssh-ed25519", "ecdsa-sha2-nistp256", "ecdsa-sha2-nistp384", "ecdsa-sha2-nistp521", "ssh-rsa"}

// RsyncLogin checks an end that somebody is to log in at. Control checks it for the person who types it, and the daemon
// again before it hands any of it to ssh. No message repeats a value: it may be a private key in the wrong place.
func RsyncLogin(m *pb.RsyncEndpoint) error {
	if m == nil {
		return broken("is required").in("message")
	}
	var c checker
	addr, err := netip.ParseAddr(m.Host)
	c.must(len(m.Host) <= 253 && sshHost.MatchString(m.Host) || err == nil && addr.Zone() == "", "host", "must be a host name or an IP address")
	c.must(m.Port <= 65535, "port", "must be at most 65535")
	c.must(len(m.User) <= 64 && sshUser.MatchString(m.User),
		"user", "must be 1 to 64 letters, digits and . _ @ -, beginning with a letter, a digit or _")
	c.must(IsHostKey(m.HostKey), "host_key", "must be the host's public key as type and base64, such as the first two words of /etc/ssh/ssh_host_ed25519_key.pub")
	c.must(m.KeyRef == "" || len(m.KeyRef) <= 63 && sshKey.MatchString(m.KeyRef),
		"key_ref", "must be the name of an [[ssh_key]] in the target's configuration")
	if c.err != nil {
		return c.err
	}
	return nil
}

// IsHostKey reports a public key as OpenSSH writes it, without a comment.
func IsHostKey(text string) bool {
	parts := hostKey.FindStringSubmatch(text)
	if parts == nil || len(text) > 4096 || !slices.Contains(HostKeyTypes, parts[1]) {
		return false
	}
	blob, err := base64.StdEncoding.DecodeString(parts[2])
	var fields [][]byte // each has its length before it, so a key that was cut short shows
	for len(blob) >= 4 && uint64(binary.BigEndian.Uint32(blob)) <= uint64(len(blob)-4) {
		end := 4 + binary.BigEndian.Uint32(blob)
		fields, blob = append(fields, blob[4:end]), blob[end:]
	}
	want := 3
	if strings.HasSuffix(parts[1], "ed25519") {
		want = 2
	}
	return err == nil && len(blob) == 0 && len(fields) == want && bytes.Equal(fields[0], []byte(parts[1]))
}

package archive

import (
	"net"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/kit/input"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// sshFlags are the flags of routes create that name the source's ssh login.
type sshFlags struct{ address, hostKey, key string }

func (s *sshFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&s.address, "ssh", "", "USER@HOST[:PORT] at which the target can pull from the source by rsync over ssh")
	f.StringVar(&s.hostKey, "ssh-host-key", "", "public host key to pin for --ssh, or a file with it: the source's /etc/ssh/ssh_host_ed25519_key.pub, or what ssh-keyscan prints")
	f.StringVar(&s.key, "ssh-key", "", "name of the [[ssh_key]] in the target's configuration (default: its only one)")
}

// login returns what the flags name; nil without them. The server checks the parts.
func (s *sshFlags) login() (*shape.NewSSHLogin, error) {
	if *s == (sshFlags{}) {
		return nil, nil
	}
	user, address, found := strings.CutLast(s.address, "@")
	if !found {
		return nil, cli.Usagef("--ssh: must be USER@HOST[:PORT], such as me@seedbox.example.org:2222")
	}
	l := &shape.NewSSHLogin{User: user, Host: address, Port: 22, Key: s.key}
	if host, port, err := net.SplitHostPort(l.Host); err == nil {
		if l.Port, err = strconv.Atoi(port); err != nil || l.Port < 1 || l.Port > 65535 {
			return nil, cli.Usagef("--ssh: the port must be 1 to 65535, got %q; a path belongs in the target's [[ssh_key]]", port)
		}
		l.Host = host
	} else if inner, ok := strings.CutPrefix(l.Host, "["); ok {
		l.Host = strings.TrimSuffix(inner, "]")
	}
	var err error
	l.HostKey, err = readHostKey(s.hostKey)
	return l, err
}

// readHostKey takes a key, or the name of a file with keys.
func readHostKey(arg string) (string, error) {
	const where = "the source has it in /etc/ssh/ssh_host_ed25519_key.pub"
	if arg == "" {
		return "", cli.Usagef("--ssh-host-key is required with --ssh; %s", where)
	}
	if key := bestHostKey(arg); key != "" {
		return key, nil
	}
	text, err := input.ReadFile(arg, 256<<10)
	if key := bestHostKey(text); err == nil && key != "" {
		return key, nil
	}
	return "", cli.Usagef("--ssh-host-key: is neither a whole public key nor a readable file with one; %s", where)
}

// bestHostKey finds a key among other words, such as a host's name before it and a comment after it.
func bestHostKey(text string) string {
	words := strings.Fields(text)
	for _, kind := range valid.HostKeyTypes {
		for i := 1; i < len(words); i++ {
			if key := kind + " " + words[i]; words[i-1] == kind && valid.IsHostKey(key) {
				return key
			}
		}
	}
	return ""
}

// sshText is a login as --ssh takes it; empty for none.
func sshText(l *shape.SSHLogin) string {
	if l == nil {
		return ""
	}
	return l.User + "@" + net.JoinHostPort(l.Host, strconv.Itoa(l.Port))
}

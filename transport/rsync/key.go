package rsync

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"signalbox/appliance/kit/filemode"
	"signalbox/appliance/term"
)

// Generate makes a key without a passphrase in the key's file, which must not exist.
func (k Key) Generate(ctx context.Context) error {
	_, err := keygen(ctx, "-q", "-t", "ed25519", "-N", "", "-C", "signalbox", "-f", k.File)
	return err
}

// AuthorizedLine returns the line for authorized_keys at the source, or why ssh could not use the key.
func (k Key) AuthorizedLine(ctx context.Context) (string, error) {
	st, err := os.Stat(k.File)
	switch {
	case err != nil:
		return "", fmt.Errorf("%w; make a key with: ssh-keygen -t ed25519 -N '' -f FILE", err)
	case !st.Mode().IsRegular():
		return "", fmt.Errorf("%s is not a file", k.File)
	case filemode.Exposed(k.File, st), k.restoreMode() != nil:
		return "", fmt.Errorf("%s has mode %04o and ssh would refuse it; chmod 600 it", k.File, st.Mode().Perm())
	}
	public, err := keygen(ctx, "-y", "-P", "", "-f", k.File)
	if err != nil {
		return "", fmt.Errorf("%s must be a private key without a passphrase: %w", k.File, err)
	}
	if k.Outbox != "" {
		return "restrict " + public, nil
	}
	return `restrict,command="rrsync -ro OUTBOX" ` + public, nil
}

// restoreMode takes back what a platform has given to the group of a volume: ssh refuses a key of its own user that is so open.
func (k Key) restoreMode() error {
	if st, err := os.Stat(k.File); err == nil && st.Mode()&0o077 != 0 && filemode.Owned(st) && filemode.Handed(k.File, st) {
		return os.Chmod(k.File, 0o600)
	}
	return nil
}

// Instruction tells a person what to do with the key's line.
func (k Key) Instruction(line string) string {
	if k.Outbox != "" {
		return "add to ~/.ssh/authorized_keys at " + term.TheSource + ": " + line
	}
	return "add to ~/.ssh/authorized_keys at " + term.TheSource + ", with its outbox root for OUTBOX: " + line
}

func keygen(ctx context.Context, args ...string) (string, error) {
	var said bytes.Buffer
	cmd := exec.CommandContext(ctx, "ssh-keygen", args...)
	cmd.Env, cmd.Stderr = environment(), &said
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("ssh-keygen: %w: %s", err, quote(said.String()))
	}
	return strings.TrimSpace(string(out)), nil
}

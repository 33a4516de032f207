package rsync

import (
	"errors"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/term"
)

const unreached = term.TheTarget + " cannot reach an ssh server at {address}; check the name, the port and the firewall"

// causes are what rsync, rrsync and ssh say, and what that means. Exit codes tell too little: every trouble of ssh is 255.
// The first that fits counts.
var causes = []struct {
	says   *regexp.Regexp
	code   string
	advice string
}{
	{regexp.MustCompile(`Host key verification failed|no matching host key type`), "HOST_KEY_MISMATCH",
		"{address} has another host key than the route has pinned; if it was changed on purpose, create the route again with the new " +
			"--ssh-host-key"},
	{regexp.MustCompile(`Load key|no such identity`), "PERMISSION_DENIED",
		"ssh cannot use the key {key}; `signalbox daemon check` at " + term.TheTarget + " says why"},
	{regexp.MustCompile(`Permission denied \([a-z]|Too many authentication failures`), "PERMISSION_DENIED",
		"{address} refuses the login of {user} with the key {key}; put the line that `signalbox daemon check` prints at " + term.TheTarget + " into " +
			"that user's ~/.ssh/authorized_keys"},
	{regexp.MustCompile(`Could not resolve hostname|connect to host|during banner exchange|kex_exchange_identification`), "UNAVAILABLE", unreached},
	{regexp.MustCompile(`rsync: (command )?not found|command not found: r?rsync|rsync: No such file`), "UNSUPPORTED",
		"{address} does not find rsync or rrsync; install rsync there, or give rrsync's full path in authorized_keys"},
	{regexp.MustCompile(`protocol version mismatch`), "UNSUPPORTED",
		"something other than rsync responds at {address}; {user} needs a shell that prints nothing at login, such as /bin/sh, not nologin"},
	{regexp.MustCompile(`write-only server|Another instance of rrsync`), "UNAVAILABLE",
		"rrsync at {address} refuses; start it as `rrsync -ro` in authorized_keys"},
	{regexp.MustCompile(`No space left on device|Disk quota exceeded`), "NO_SPACE", term.TheTarget + "'s disk is full; free some space in its " +
		"receive root"},
	{regexp.MustCompile(`File too large`), "FILESYSTEM_LIMIT", "the file system of the receive root cannot hold a file of this size"},
	{regexp.MustCompile(`(?i)\[(receiver|generator)\] (write|open|close|mkstemp|ftruncate|recv_generator).* failed.*\((5|13|30)\)|(write|close) failed on`),
		"WRITE_ERROR", "rsync cannot write to the receive root; check its disk"},
	{regexp.MustCompile(`Permission denied`), "PERMISSION_DENIED",
		"{user} may not read the outbox at {address}; log in as the user that " + term.TheSource + "'s daemon runs as"},
	{regexp.MustCompile(`No such file or directory|Restricted directory does not exist`), "UNAVAILABLE",
		"the key {key} does not lead to " + term.TheSource + "'s outbox at {address}; name that directory after `rrsync -ro` in authorized_keys or, " +
			"for a key that is not confined, as outbox of the [[ssh_key]], and check that it is mounted"},
	{regexp.MustCompile(`Input/output error|read errors mapping`), "READ_ERROR", "rsync at {address} cannot read the outbox; check its disk"},
}

// loggedIn is the line that ssh is told to print after the login. The server's banner comes before it.
const loggedIn = "signalbox-logged-in"

// complaint matches the lines of rsync, rrsync and ssh, as opposed to those of a banner or a login script.
var complaint = regexp.MustCompile(`^(\S*rsync( error)?:|ssh\w*:|client_loop:|Timeout, |Connection (closed|reset|to) |Received disconnect|Read from remote host)`)

// onlyModesRefused reports a run that brought its files to a share which refuses chmod. rsync has no option that stops it from trying.
func onlyModesRefused(said string, err error) bool {
	const partialTransfer, refused = 23, "failed to set permissions on"
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != partialTransfer {
		return false
	}
	for line := range strings.Lines(said) {
		if strings.HasPrefix(line, "rsync:") && !strings.Contains(line, refused) {
			return false
		}
	}
	return strings.Contains(said, refused)
}

// explain makes an error for a person of a run that failed.
func explain(login *pb.RsyncEndpoint, key Key, said string, err error) error {
	if _, ran := errors.AsType[*exec.ExitError](err); !ran && !errors.Is(err, exec.ErrWaitDelay) {
		return backend.Fail("UNAVAILABLE", term.TheTarget+" cannot start rsync: %v", err)
	}
	_, after, in := strings.Cut(said, loggedIn)
	if in {
		said = after
	}
	lines := strings.FieldsFunc(said, func(r rune) bool { return r == '\n' || r == '\r' })
	for _, c := range causes {
		for _, line := range lines {
			if c.says.MatchString(line) {
				return backend.Fail(c.code, "%s (%s)", advise(c.advice, login, key), quote(line))
			}
		}
	}
	// The first complaint is the cause; rsync's own closing words follow it.
	first := slices.IndexFunc(lines, complaint.MatchString)
	// If rsync only noticed that the far side is gone, the reason is the last thing that was said there.
	if first > 0 && in && strings.Contains(lines[first], "connection unexpectedly closed") {
		first--
	}
	cause := err.Error()
	if first >= 0 {
		cause = lines[first]
	}
	return backend.Fail("TRANSFER_INTERRUPTED", "rsync from %s was interrupted (%s)", address(login), quote(cause))
}

func advise(advice string, login *pb.RsyncEndpoint, key Key) string {
	return strings.NewReplacer("{address}", address(login), "{user}", login.GetUser(), "{key}", key.Name).Replace(advice)
}

// quote makes a line of the far side harmless for terminals and logs.
func quote(line string) string {
	return archive.Clip(strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return -1
	}, strings.TrimSpace(line)), 300)
}

package queues

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"golang.org/x/sys/unix"

	"signalbox/appliance/kit/input"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// mintIfMissing mints unless that was done before. It mends nothing: a new agent in place of a revoked one would undo the
// revocation, and a file of unknown origin may be the only copy of a token.
func mintIfMissing(ctx context.Context, o *cli.Options, s *cli.Scope, name string, to mintTo) error {
	var held string
	if to.path != "" {
		defer lockDirectory(filepath.Dir(to.path))()
		var err error
		if held, err = agentInFile(to.path); err != nil {
			return err
		}
	}
	var agents []cli.Record[shape.Agent]
	if err := s.Get(ctx, s.Path("agents"), nil, &agents); err != nil {
		return err
	}
	i := slices.IndexFunc(agents, func(a cli.Record[shape.Agent]) bool { return a.V.Name == name })
	switch {
	case i < 0 && held == "":
		if info, err := os.Lstat(to.path); err == nil && info.Mode().IsRegular() && info.Size() == 0 {
			if err := os.Remove(to.path); err != nil { // left by a mint that was killed before it asked the server
				return cli.Usagef("--out: %w", err)
			}
		}
		return mint(ctx, o, s, name, to)
	case i < 0:
		return cli.Exitf(cli.ExitConflict, "%s is for agent %s, but project %s has no agent %s: it was revoked, or this is another database; "+
			"remove the file to create a new one", to.path, held, s.Slug, cli.OneLine(name))
	case to.path != "" && held != agents[i].V.ID:
		return cli.Exitf(cli.ExitConflict, "agent %s exists, but %s does not hold its token, which cannot be shown again; to create a new one, "+
			"run `signalbox agents revoke %s --project %s` and remove the file if it is there", cli.OneLine(name), to.path, agents[i].V.ID, s.Slug)
	}
	o.Out.Say("agent %s already exists; nothing was changed", cli.OneLine(name))
	doc := cli.Doc("agent", agents[i])
	if to.path == "" {
		return o.Print(doc.With("minted", false), nil)
	}
	return o.Print(doc.With("path", to.path).With("minted", false), o.Out.Line("%s", to.path))
}

var agentIDLine = regexp.MustCompile(`(?m)^(?:export )?Z4J_AGENT_ID=["']?([0-9a-f-]{36})\b`)

// agentInFile returns the id of the agent whose environment a file holds; "" when the file is missing or empty.
func agentInFile(path string) (string, error) {
	const largest = 1 << 20
	if info, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return "", nil
	} else if err == nil && !info.Mode().IsRegular() {
		return "", cli.Usagef("--out: %s is not a file", path)
	}
	text, err := input.ReadFile(path, largest)
	if err != nil {
		return "", cli.Usagef("--out: %w", err)
	}
	if m := agentIDLine.FindStringSubmatch(text); m != nil {
		return m[1], nil
	}
	if text != "" {
		return "", cli.Exitf(cli.ExitConflict, "%s exists and has no Z4J_AGENT_ID; it was not changed, and no agent was created", path)
	}
	return "", nil
}

// lockDirectory makes commands take turns, so that none takes the file that another is about to fill for a leftover. Where
// the directory cannot be locked, it goes without.
func lockDirectory(path string) (unlock func()) {
	dir, err := os.Open(path)
	if err != nil {
		return func() {}
	}
	for errors.Is(unix.Flock(int(dir.Fd()), unix.LOCK_EX), unix.EINTR) {
	}
	return func() { _ = dir.Close() }
}

package archive

import (
	"context"
	"slices"
	"strings"

	"signalbox/appliance/archive"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
	"signalbox/transport/archivejoin"
)

// takeBackDaemons gives the server's token to those of its daemons on this machine that have joined another server meanwhile. It
// serves all backups, since they share daemons. It compares the tokens, because a daemon may not have tried to connect yet.
func (a *folderAdd) takeBackDaemons(ctx context.Context) error {
	unconnected, err := a.unconnectedDaemons(ctx)
	if err != nil || len(unconnected) == 0 {
		return err
	}
	var current shape.DaemonToken
	if err := a.client.Post(ctx, "/daemon-token", nil, &current); fault.Is(err, fault.Forbidden) {
		return nil // starting a daemon that has only stopped takes no token
	} else if err != nil {
		return err
	}
	for _, c := range unconnected {
		if savedToken(c.TokenFile) == current.Token {
			continue
		}
		if err := a.takeBack(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// unconnectedDaemons are this user's daemons of backups that the server knows, and has no connection to.
func (a *folderAdd) unconnectedDaemons(ctx context.Context) (list []*daemonconfig.Config, err error) {
	var daemons []knownDaemon
	if err := a.client.Get(ctx, "/daemons", nil, &daemons); err != nil {
		return nil, err
	}
	daemons = slices.DeleteFunc(daemons, func(d knownDaemon) bool { return d.Attached || !a.isOurs(d) })
	if len(daemons) == 0 {
		return nil, nil
	}
	rows, err := listFolders(ctx, a.client, false)
	if err != nil {
		return nil, err
	}
	names := []string{a.from.DaemonName(), a.to.DaemonName()}
	for _, f := range cli.Values(rows) {
		names = append(names, archive.Directory(f.From).DaemonName(), archive.Directory(f.To).DaemonName())
	}
	for _, d := range daemons {
		if c, err := a.localDaemon(d.Name); err == nil && slices.Contains(names, d.Name) {
			list = append(list, c)
		}
	}
	return list, nil
}

// takeBack joins without checking the directory, whose disk may be unplugged. A daemon that ran is restarted, so that it does not
// wait for its next attempt, and reads its CA anew.
func (a *folderAdd) takeBack(ctx context.Context, c *daemonconfig.Config) error {
	if connected(ctx, c) { // to another server, which needs it
		return nil
	}
	inv, err := a.invite(ctx, "", a.addressFromHere()) // the server makes no link for a name that it knows
	if err != nil {
		return err
	}
	defer func(flag string) { a.CAFile = flag }(a.CAFile) // joining may change it
	j := &join{Options: a.Options, quiet: true, file: c.File(), existing: c, in: daemonInit{name: c.Name}}
	if j.link, err = archivejoin.Parse(inv.Link); err != nil {
		return err
	}
	if !j.isServerOf(c) { // the token must not be sent to another address
		return nil
	}
	server, err := j.findServer(ctx)
	if err != nil {
		return err
	}
	if err := j.redeem(ctx, server, c.ClientID, c.TokenFile); err != nil {
		return err
	}
	if err := j.renewCA(c, server); err != nil || !running(ctx, c) {
		return err
	}
	if err := stopDaemon(ctx, c, false); err != nil {
		return err
	}
	return a.launch(ctx, j, c)
}

// savedToken is "" if the file cannot be read.
func savedToken(file string) string {
	saved, _ := input.ReadFile(file, cli.MaxSecretFile)
	return strings.TrimSpace(saved)
}

package archive

import (
	"context"
	"net/http"

	"signalbox/appliance/archive"
	"signalbox/appliance/daemonhost"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// knownDaemon is what folders add needs of the server's list.
type knownDaemon struct {
	shape.Named
	State string `json:"state"`
}

func (d knownDaemon) isOnline() bool { return d.State != "offline" }

// checkKnown tells this machine's daemon from that of a machine with the same name.
func (a *folderAdd) checkKnown(known knownDaemon, d archive.Directory) error {
	if c, err := a.localDaemon(known.Name); err == nil && c.ClientID == known.ID {
		return nil
	}
	switch online := known.isOnline(); {
	case online && daemonhost.OwnerOf(d.Path) == known.ID: // another user of this machine runs it
		return nil
	case online:
		return &cli.ExitError{Code: cli.ExitConflict, Msg: "the server knows " + d.String() + " from another machine, which is online",
			Hint: "give this machine another name with --machine; or stop that one, and a minute later repeat the command with --take-over"}
	case !a.takeOver:
		return &cli.ExitError{Code: cli.ExitConflict, Msg: "the server knows " + d.String() + " from another machine or installation",
			Hint: "if this one replaces it, repeat the command with --take-over; otherwise give this machine another name with --machine"}
	}
	return nil
}

// acceptNewDisk gives the directory on a new disk to the daemon that this machine still has for it. The destination is left alone,
// because an empty one may be the mount point of a disk that is only unplugged.
func (a *folderAdd) acceptNewDisk(ctx context.Context) error {
	c, err := a.localDaemon(a.from.DaemonName())
	if !a.takeOver || !a.has(a.from) || err != nil || daemonhost.OwnerOf(a.from.Path) == c.ClientID {
		return nil
	}
	wasConnected := connected(ctx, c)
	if err := stopDaemon(ctx, c, false); err != nil {
		return err
	}
	if _, err := daemonhost.Accept(c, a.from.RootID(), true); err != nil || !wasConnected { // the setup then starts it, or joins it again
		return err
	}
	return a.launch(ctx, &join{Options: a.Options, file: c.File()}, c)
}

// replace has the server forget an offline daemon, so that a new one can have its name. The policy and the copy stay.
func (a *folderAdd) replace(ctx context.Context, d shape.AwaitedDaemon, local bool) error {
	if !local { // it may only be asleep
		question := "The daemon of " + d.Directory.String() + " is offline. Was that machine replaced or reinstalled, so that the server can forget it?"
		if err := a.confirm.Ask(a.Options, question); err != nil {
			return err
		}
	}
	if err := removeRoutesOf(ctx, a.client, *d.ID, "the earlier daemon of "+d.Directory.String()+" has a copy that has not ended"); err != nil {
		return err
	}
	if err := a.client.Do(ctx, http.MethodDelete, cli.APIPath("daemons", *d.ID), nil, nil, nil); err != nil {
		return err
	}
	d.ID = nil
	return a.connect(ctx, d, local)
}

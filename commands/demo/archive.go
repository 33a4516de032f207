package demo

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/config"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/daemonhost"
	"signalbox/appliance/server"
	"signalbox/transport/api/shape"
)

// machine is a daemon with its directories.
type machine struct{ id, name, dir string }

func (d *demo) newMachine(name string) machine {
	return machine{id: uuid.NewString(), name: name, dir: filepath.Join(d.info.DataDir, name)}
}

func (m machine) root(kind daemonconfig.RootKind) daemonconfig.Root {
	return daemonconfig.Root{ID: m.name + "-" + string(kind), Kind: kind, Path: filepath.Join(m.dir, string(kind))}
}

// startArchive copies a folder from nas to attic, corrupts a file of the copy, and returns when a scrub has found that.
func (d *demo) startArchive(ctx context.Context) error {
	if !d.Archive {
		return nil
	}
	nas, attic := d.newMachine("nas"), d.newMachine("attic")
	if err := writeFolders(nas.root(daemonconfig.Content).Path); err != nil {
		return err
	}
	for _, m := range []machine{nas, attic} {
		if err := d.startDaemon(ctx, m); err != nil {
			return fmt.Errorf("daemon %s: %w", m.name, err)
		}
	}
	photos, err := d.awaitListed(ctx, nas)
	if err != nil {
		return err
	}
	if err := d.transfer(ctx, nas, attic, photos.Copies[0].ResourceID); err != nil {
		return err
	}
	if _, err := d.awaitListed(ctx, attic); err != nil {
		return err
	}
	if err := flipBit(filepath.Join(attic.root(daemonconfig.Content).Path, copiedFolder, corruptFile)); err != nil {
		return err
	}
	path := "/copies/" + url.PathEscape(photos.Key)
	if err := d.api.Post(ctx, path+"/scrub", object{}, nil); err != nil {
		return err
	}
	_, err = await(ctx, d.api, path, func(c shape.Content) bool {
		return c.Verdict == "rotten" && !slices.ContainsFunc(c.Copies, func(x shape.Copy) bool { return x.ReadAt == nil })
	})
	return err
}

// startDaemon returns when the server knows the daemon's roots.
func (d *demo) startDaemon(ctx context.Context, m machine) error {
	c := daemonconfig.Default()
	c.Control = "ws" + strings.TrimPrefix(d.info.URL, "http") + "/daemon/v2"
	c.ClientID, c.Name, c.DataDir = m.id, m.name, filepath.Join(m.dir, "state")
	c.TokenFile = filepath.Join(d.info.DataDir, server.DaemonTokenFile)
	c.Listen.Address = "127.0.0.1:0"
	c.Backend.QuietTime = config.Duration(time.Millisecond) // nothing else writes to these folders
	c.Roots = []daemonconfig.Root{m.root(daemonconfig.Content), m.root(daemonconfig.Receive), m.root(daemonconfig.Outbox)}
	for _, root := range c.Roots {
		if err := os.MkdirAll(root.Path, 0o755); err != nil {
			return err
		}
	}
	log := d.log.With().Str("daemon", m.name).Logger()
	host, err := daemonhost.New(ctx, daemonhost.Options{Config: c, Version: d.Version, Log: log})
	if err != nil {
		return err
	}
	d.peers.Go(func() {
		if err := errors.Join(host.Run(ctx, func() {}), host.Close()); err != nil {
			log.Error().Err(err).Msg("daemon stopped") // the console shows it as offline
		}
	})
	_, err = await(ctx, d.api, "/daemons", func(all []shape.Daemon) bool {
		return slices.ContainsFunc(all, func(x shape.Daemon) bool { return x.ID == m.id && x.State == "online" })
	})
	if err != nil {
		return err
	}
	return d.api.Post(ctx, "/daemons/"+m.id+"/inventory", object{"scope": "storage"}, nil)
}

// awaitListed asks for inventories until all folders are hashed and the machine lists copiedFolder, which it returns.
func (d *demo) awaitListed(ctx context.Context, m machine) (shape.Content, error) {
	for {
		if err := d.api.Post(ctx, "/daemons/"+m.id+"/inventory", object{"scope": "resources"}, nil); err != nil {
			return shape.Content{}, err
		}
		var page shape.ContentPage
		if err := d.api.Get(ctx, "/copies", nil, &page); err != nil {
			return shape.Content{}, err
		}
		for _, c := range page.Items {
			listed := slices.ContainsFunc(c.Copies, func(x shape.Copy) bool { return x.DaemonID == m.id })
			if listed && c.Name == copiedFolder && len(page.Items) == len(folders) {
				return c, nil
			}
		}
		time.Sleep(pollEvery)
	}
}

// transfer creates a route, and returns when the target has verified its copy.
func (d *demo) transfer(ctx context.Context, from, to machine, resource string) error {
	route, err := d.api.create(ctx, "/routes", object{"name": from.name + "-to-" + to.name, "source": from.id, "target": to.id})
	if err != nil {
		return err
	}
	if _, err := await(ctx, d.api, "/routes/"+route, func(r shape.Route) bool { return r.Ready }); err != nil {
		return err
	}
	request := object{"operation": "transfer", "route": route, "source": object{"daemon": from.id, "resource": resource},
		"target": object{"daemon": to.id}, "destination": object{"root": to.root(daemonconfig.Content).ID}}
	var preview struct{ ID string }
	if err := d.api.Do(ctx, http.MethodPost, "/job-previews", url.Values{"wait": {"120"}}, request, &preview); err != nil {
		return err
	}
	id, err := d.api.create(ctx, "/jobs", object{"preview_id": preview.ID})
	if err != nil {
		return err
	}
	job, err := await(ctx, d.api, "/jobs/"+id, func(j shape.Job) bool { return j.EndedAt != nil })
	if err == nil && job.State != "completed" {
		return fmt.Errorf("the copy of %s ended as %s", copiedFolder, job.State)
	}
	return err
}

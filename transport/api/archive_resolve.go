package api

import (
	"context"
	"slices"
	"strings"

	"signalbox/appliance/access"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/job"
	"signalbox/transport/api/shape"
)

// resolveArchive finds what a name, an id or a beginning of one stands for in the archive plane.
func (a *API) resolveArchive(c *call, query deferred[shape.ArchiveResolveQuery]) (out shape.Matches, err error) {
	q, checks := query.decode()
	if (q.Kind == "resource") != checks.Has("daemon") {
		checks.Bad("daemon", "is required for resources, and only there")
	}
	if err := checks.err(); err != nil {
		return out, err
	}
	m := newMatcher(q.Text)
	ctx := c.Context()
	switch q.Kind {
	case "daemon":
		daemons, err := a.Archive.Daemons.Daemons(ctx)
		if err != nil {
			return out, err
		}
		for i := range daemons {
			m.add(daemons[i].ID.String(), daemons[i].Name, daemons[i].Name)
		}
	case "route":
		routes, err := a.Archive.Routes.List(ctx, false)
		if err != nil {
			return out, err
		}
		for i := range routes {
			m.add(routes[i].ID.String(), routes[i].Name, routes[i].Name)
		}
	case "job":
		if err := matchJobs(ctx, &a.Archive, m); err != nil {
			return out, err
		}
	case "command":
		if err := matchDaemonCommands(ctx, &a.Archive, m); err != nil {
			return out, err
		}
	case "resource":
		d, err := a.Archive.Daemons.Daemon(ctx, q.Daemon.ID())
		if err != nil {
			return out, err
		}
		return matchResources(ctx, &a.Archive, d.No, m)
	}
	return shape.Matches{Matches: m.matches()}, nil
}

// matchJobs looks at jobs, newest first, by their ids alone: titles repeat.
func matchJobs(ctx context.Context, s *Archive, m *matcher) error {
	low, high, ok := access.IDRange(m.text)
	if !ok {
		return nil
	}
	page, err := s.Jobs.List(ctx, job.Filter{LowID: low, HighID: high}, "", maxMatches)
	for i := range page.Jobs {
		m.add(page.Jobs[i].ID.String(), page.Jobs[i].Title)
	}
	return err
}

// matchDaemonCommands looks at the ids of commands to daemons, of whatever age.
func matchDaemonCommands(ctx context.Context, s *Archive, m *matcher) error {
	low, high, ok := access.IDRange(m.text)
	if !ok {
		return nil
	}
	ids, err := s.Commands.Find(ctx, low, high)
	for _, id := range ids {
		m.add(id.String(), "")
	}
	return err
}

// matchResources looks at what is known of a daemon's resources: by id, name, path, part of the name, or beginning of a key.
func matchResources(ctx context.Context, s *Archive, daemonNo int64, m *matcher) (shape.Matches, error) {
	token, places := "", map[string]string{}
	text := strings.ToLower(m.text)
	for {
		page, err := s.Inventory.Resources(ctx, inventory.Filter{DaemonNo: daemonNo}, token, inventory.MaxPage)
		if err != nil {
			return shape.Matches{}, err
		}
		for i := range page.Resources {
			r := &page.Resources[i]
			ref := r.Summary.GetResource()
			id, name, identity := ref.GetResourceId(), inventory.NameOf(r.Summary), ref.GetIdentity()
			hit := shape.Named{ID: id, Name: name}
			switch {
			case id == m.text || name == m.text || inventory.HasPath(r.Summary, m.text) ||
				slices.Contains(copies.KeySpellings(identity), text):
				m.exact = append(m.exact, hit)
			case len(m.begins) < maxMatches && (strings.Contains(strings.ToLower(name), text) || strings.HasPrefix(id, m.text) ||
				copies.HasKeyPrefix(identity, text) ||
				m.hex != "" && (strings.HasPrefix(identity.GetInfohashV1(), m.hex) || strings.HasPrefix(identity.GetInfohashV2(), m.hex))):
				m.begins = append(m.begins, hit)
			default:
				continue
			}
			if places[id] = batch.PathOf(r.Summary); r.Summary.GetCategory() != "" {
				places[id] += ", category " + r.Summary.GetCategory()
			}
		}
		if token = page.Next; token == "" || len(m.exact) >= maxMatches {
			out := shape.Matches{Matches: m.matches(), Places: map[string]string{}}
			for _, hit := range out.Matches {
				out.Places[hit.ID] = places[hit.ID]
			}
			return out, nil
		}
	}
}

package console

import (
	"bytes"
	"slices"

	"signalbox/transport/api/shape"
)

// usage is what the side bar knows about the planes. The zero value folds nothing and has no counts.
type usage struct {
	noQueues, noRooms, noArchive bool
	counts                       []sideCount
	mentions                     unreadMentions
}

// sideCount is the number beside a link. Its element is there also without a number, so that a stream can fill it.
type sideCount struct {
	ID, URL, Text, Meaning string
	Alarm                  bool
}

// usage reads the counts that the visitor may see. Without them a page still works, and may be the one that explains the error.
func (v *visit) usage() (u usage) {
	var s shape.Summary
	if v.session == "" || v.get(apiQuery("/summary", shape.SummaryQuery{Project: v.project.Slug, CountsOnly: true}), &s) != nil {
		return u
	}
	add := func(url func(...any) string, page string, n *int64, meaning string, alarm bool) {
		if n == nil {
			return
		}
		c := sideCount{ID: page, URL: url(page), Meaning: meaning, Alarm: alarm}
		if *n > 0 || alarm {
			c.Text = number(n)
		}
		u.counts = append(u.counts, c)
	}
	addOnline := func(url func(...any) string, page string, online, offline int64) {
		if add(url, page, &online, "online", offline > 0); offline > 0 {
			u.counts[len(u.counts)-1].Text += " of " + number(online+offline)
		}
	}
	for _, p := range s.Projects {
		u.noQueues = !p.InUse
		add(v.projectURL, "failures", p.OpenFailures, "open", false)
		add(v.projectURL, "waiting", p.OpenCommands, "open", false)
		if p.Workers != nil {
			addOnline(v.projectURL, "workers", p.Workers.Online, p.Workers.Offline)
		}
		if p.Queues != nil {
			add(v.projectURL, "queues", &p.Queues.Total, "in all", false)
		}
	}
	u.noRooms = s.Rooms != nil && *s.Rooms == 0
	add(v.url, "rooms", s.Rooms, "in all", false)
	if s.Rooms != nil && *s.Rooms > 0 {
		u.mentions = v.unreadMentions()
	}
	if a := s.Archive; a != nil {
		u.noArchive = a.Daemons == 0
		add(v.url, "jobs", &a.OpenJobs, "open", false)
		addOnline(v.url, "daemons", a.DaemonsOnline, a.Daemons-a.DaemonsOnline)
	}
	return u
}

func (u usage) countAt(url string) *sideCount {
	if i := slices.IndexFunc(u.counts, func(c sideCount) bool { return c.URL == url }); i >= 0 {
		return &u.counts[i]
	}
	return nil
}

// withCounts is what a stream keeps up to date: a page's content, the side bar's counts and the unread mentions.
func (v *visit) withCounts(content []byte, u usage) ([]byte, error) {
	buf := bytes.NewBuffer(slices.Clip(content))
	for _, c := range u.counts {
		if err := v.c.views().ExecuteTemplate(buf, "side-count", c); err != nil {
			return nil, err
		}
	}
	err := v.c.views().ExecuteTemplate(buf, "mentions", u.mentions)
	return withoutControls(buf.Bytes()), err
}

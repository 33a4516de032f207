package policy

import (
	"slices"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
)

const (
	transfer = pb.JobOperation_JOB_OPERATION_TRANSFER
	adopt    = pb.JobOperation_JOB_OPERATION_ADOPT
	evict    = pb.JobOperation_JOB_OPERATION_EVICT
)

// world is all that the planner looks at.
type world struct {
	now        time.Time
	machines   map[int64]*batch.Machine
	roots      map[int64][]*pb.StorageEntry // content roots, by daemon
	listed     map[int64]time.Time          // when each daemon told all its resources
	unhashed   map[int64]inventory.Unhashed // what each left out; only daemons that tell are there
	routes     map[way]bool                 // true: one of them is ready
	autoRouted map[way]time.Time            // since when; only where no user has created a route
	policies   []*Policy
	contents   []*copies.Content
	backups    []backups.Status
	restores   []*backups.Restore // of the last restoredStays
	commits    batch.Commits
	givenUp    map[string][]givenUp        // by the key of the content
	attempts   map[string][]attempt        // by that key, oldest first
	open       map[string]openJob          // by each identity of the content
	absent     map[string][]copies.Absence // by the key of the content
	holds      map[heldKey]string          // the states of the evictions that a restore has held
	delays     batch.Delays

	reserved        map[spot]openJob // by resource
	restoredSources map[spot]bool    // see selectRestoredSources
	purgedTorrents  map[spot]bool    // one that is there again is wanted there, since only a user or another program can have added it

	clockBehind bool // see date.Behind

	members  map[heldKey]member
	unstored map[int64][]memberChange // by policy: how members differs from the database

	shortfalls map[int64]map[string]Shortfall // by policy and name

	capabilities map[int64][]string
	folders      folders
	whereabouts  map[int64]copies.Whereabouts // by eviction
	comparing    map[string]time.Time         // by key: since when the latest of its pending comparisons has been
	unwished     []copies.Wish                // those that are still to be asked for

	// Made by the first look.
	places map[spot]copies.Member
}

type way struct{ from, to int64 }

// spot is a path at a daemon, with its root in front.
type spot struct {
	daemonNo int64
	path     string
}

// sourceResource is a resource at the source of a policy.
type sourceResource struct {
	policyNo   int64
	resourceID string
}

// givenUp says that a policy covered content when its copy at a daemon was given up.
type givenUp struct {
	policyNo, daemonNo int64
	name               string
	at                 time.Time
	jobNo              int64
	resourceID         string
	listed             bool // the job has stored which files it released
	byHand             bool // no policy has made the job
}

// attempt is an item of a policy.
type attempt struct {
	key                string // of the content
	policyNo, itemNo   int64
	operation          pb.JobOperation
	sourceNo, targetNo int64
	resourceID         string
	state              batch.ItemState // Cancelled also for an eviction that a person took back
	selection          string          // as in job.Request
	addOnly            bool
	allowsLinks        bool  // as AllowLibraryLinks in job.Request
	allowsLoss         bool  // as AllowAttributeLoss
	otherPatterns      bool  // it copied a folder by other ignore patterns than its policy has now
	deferred           bool  // its job has left files for the next one
	restored           bool  // of an eviction: a user has restored its content from the trash
	restoredNo         int64 // of a transfer: the last eviction that relied on its copy and was restored; 0: none
	detail             string
	tries              int
	jobNo              int64
	endedAt            time.Time
}

// openJob is a job that has reserved content.
type openJob struct {
	id                 uuid.UUID
	evicts             bool
	trash              bool // an eviction whose content lies in the trash
	sourceNo, targetNo int64
	held               bool // it waits for a user
	wait               pb.WaitReason
}

func (w *world) machine(id uuid.UUID) *batch.Machine { return batch.MachineOf(w.machines, id) }

func (w *world) nameOf(id uuid.UUID) string { return w.machine(id).Name }

func (w *world) can(daemonNo int64, capability string) bool {
	return slices.Contains(w.capabilities[daemonNo], capability)
}

// source is the copy that makes the policy cover the content; nil when there is none.
func (p *Policy) source(c *copies.Content) (best *copies.Copy) {
	for _, x := range c.Copies {
		if x.DaemonID == p.Rule.Source && p.selects(x) && (best == nil || x.Sound() && !best.Sound()) {
			best = x
		}
	}
	return best
}

func (w *world) covers(p *Policy, c *copies.Content) bool {
	c = c.Own()
	return p.source(c) != nil || w.evicted(p, c) || w.dropped(p, c)
}

// evicted reports content that the policy covered when a copy of it was evicted.
func (w *world) evicted(p *Policy, c *copies.Content) bool {
	return slices.ContainsFunc(w.givenUp[c.Key], func(g givenUp) bool { return g.policyNo == p.No })
}

// evictedByHand reports such content that is not back at the source, and that only users have evicted.
func (w *world) evictedByHand(p *Policy, c *copies.Content) bool {
	return w.evicted(p, c) && p.source(c) == nil && !slices.ContainsFunc(w.givenUp[c.Key], func(g givenUp) bool { return !g.byHand })
}

// scope is the content as the policy counts it: of a torrent the files that its source selects. An evicted source had them all.
// A folder has the copies that hold it by the policy's patterns.
func (w *world) scope(p *Policy, c *copies.Content) *copies.Content {
	if w.dropped(p, c.Own()) && !w.evicted(p, c) { // the policy compares copies only with its source
		return c.WithWholeCopies()
	}
	c = c.Under(p.No)
	if source := p.source(c); source != nil || w.evicted(p, c) {
		return c.For(source)
	}
	return c
}

func (w *world) wasGivenUp(c *copies.Content, daemonNo int64) bool {
	return slices.ContainsFunc(w.givenUp[c.Key], func(g givenUp) bool { return g.daemonNo == daemonNo })
}

func (w *world) jobOn(c *copies.Content) (openJob, bool) {
	for _, name := range batch.IdentityNames(c.Identity) {
		if j, ok := w.open[name]; ok {
			return j, true
		}
	}
	return openJob{}, false
}

// occupant is the content at a place; zero when it is free as far as the inventory tells.
func (w *world) occupant(daemonNo int64, path string) copies.Member {
	if w.places == nil {
		w.places = map[spot]copies.Member{}
		for _, c := range w.contents {
			for _, x := range c.Copies {
				w.places[spot{x.DaemonNo, batch.PathOf(x.Summary)}] = copies.Member{Content: c, Copy: x}
			}
		}
	}
	return w.places[spot{daemonNo, path}]
}

// others are the daemons that may get copies beside those of On, best first.
func (w *world) others(r *Rule) []Place {
	if len(r.To) > 0 || r.Backup != nil {
		return r.To
	}
	var all []*batch.Machine
	for _, m := range w.machines {
		if m.ID != r.Source && !w.servesBackup(m.ID) && !slices.ContainsFunc(r.On, func(p Place) bool { return p.Daemon == m.ID }) {
			all = append(all, m)
		}
	}
	slices.SortFunc(all, func(a, b *batch.Machine) int { return int(a.No - b.No) })
	places := make([]Place, len(all))
	for i, m := range all {
		places[i].Daemon = m.ID
	}
	return places
}

// daemonsOf are those whose inventories the policy plans by.
func (w *world) daemonsOf(r *Rule) (list []*batch.Machine) {
	for _, p := range slices.Concat([]Place{{Daemon: r.Source}}, r.On, w.others(r)) {
		if m := w.machine(p.Daemon); m.No != 0 {
			list = append(list, m)
		}
	}
	return list
}

package copies

import (
	"cmp"
	"context"
	"encoding/base64"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// Filter chooses content. Empty fields choose all.
type Filter struct {
	Text     string    // a part of the name in any case, a path, a resource id, or the beginning of the key or its digest
	Daemon   uuid.UUID // has a copy
	Verdicts []Verdict
	Missing  bool          // has a copy that can be dismissed
	MaxAge   time.Duration // of a reading that counts; 0: the age of scrubs
}

// Page is a part of the list.
type Page struct {
	Items []*Content
	Next  string // "": the last page
	// Counts are over all pages, and whatever verdicts were asked for.
	Counts map[Verdict]int
	// Unhashed counts the resources that may fit the filter, and have no verdict because their daemons have not hashed them yet.
	Unhashed int
	// Unasked are the daemons that the answer depends on, and whose last report may be out of date because they cannot be asked.
	Unasked  []*Machine
	Machines []*Machine
	MaxAge   time.Duration
}

// snapshot is all content at one time. Nobody changes it.
type snapshot struct {
	at       time.Time
	maxAge   time.Duration
	all      []*Content
	machines []*Machine
	backups  backupList
}

// keepSnapshot is how long further pages are cut from what was read for a first one.
const keepSnapshot = 30 * time.Second

// List returns the content behind the cursor, by name. Invalid: the cursor is none of a page.
func (s *Service) List(ctx context.Context, f Filter, cursor string, limit int) (Page, error) {
	raw, err := base64.RawURLEncoding.DecodeString(cursor)
	key, name, ok := strings.Cut(string(raw), " ")
	if cursor != "" && (err != nil || !ok) {
		return Page{}, fault.Field("cursor", "must be one that a page gave")
	}
	snap, err := s.snapshot(ctx, s.maxAge(f.MaxAge), cursor != "")
	if err != nil {
		return Page{}, err
	}
	p := Page{Counts: map[Verdict]int{}, Machines: snap.machines, MaxAge: snap.maxAge}
	text := strings.ToLower(f.Text)
	for _, m := range snap.machines {
		if f.Daemon == uuid.Nil || f.Daemon == m.ID {
			p.Unhashed += m.Unhashed.Others
			for _, r := range m.Unhashed.Named {
				if strings.Contains(strings.ToLower(inventory.NameOf(r)), text) && (text != "" || !IsLitter(r)) {
					p.Unhashed++
				}
			}
		}
	}
	var chosen int64
	involved := map[int64]bool{}
	for _, m := range snap.machines {
		if m.ID == f.Daemon {
			chosen = m.No
		}
		involved[m.No] = m.ID == f.Daemon || f.Daemon == uuid.Nil && text == ""
	}
	for _, c := range snap.all {
		if !c.named(text) && !c.at(f.Text) || f.Missing && !c.dismissible() || c.unasked && text == "" {
			continue
		}
		places := c.whereabouts()
		if f.Daemon != uuid.Nil && !slices.ContainsFunc(places, func(w whereabouts) bool { return w.machine == chosen }) {
			continue
		}
		for _, w := range places {
			involved[w.machine] = true
		}
		p.Counts[c.Verdict]++
		switch {
		case p.Next != "", len(f.Verdicts) > 0 && !slices.Contains(f.Verdicts, c.Verdict), cursor != "" && c.compare(name, key) <= 0:
		case len(p.Items) < max(limit, 1):
			p.Items = append(p.Items, c)
		default:
			last := p.Items[len(p.Items)-1]
			p.Next = base64.RawURLEncoding.EncodeToString([]byte(last.Key + " " + last.Name))
		}
	}
	for _, m := range snap.machines {
		if involved[m.No] && !m.onlyBackups && !m.Away.Excused(snap.at) && (!m.Online || m.Problem != "" || m.ListedAt.IsZero()) {
			p.Unasked = append(p.Unasked, m)
		}
	}
	if p.Next != "" {
		s.mu.Lock()
		s.recent = snap
		s.mu.Unlock()
	}
	return p, nil
}

func (c *Content) named(text string) bool {
	return text == "" || strings.Contains(strings.ToLower(c.Name), text) || HasKeyPrefix(c.Identity, text)
}

func (s *Service) maxAge(asked time.Duration) time.Duration {
	return cmp.Or(asked, s.o.Settings.Age, DefaultMaxAge)
}

func (s *Service) snapshot(ctx context.Context, maxAge time.Duration, further bool) (*snapshot, error) {
	now := s.o.Clock.Now()
	s.mu.Lock()
	snap := s.recent
	s.recent = nil
	s.mu.Unlock()
	if further && snap != nil && snap.maxAge == maxAge && now.Sub(snap.at).Abs() < keepSnapshot {
		return snap, nil
	}
	backups, err := s.o.Backups().Judged(ctx)
	if err != nil {
		return nil, err
	}
	snap = &snapshot{at: now, maxAge: maxAge, backups: backups}
	return snap, s.store.View(ctx, func(tx store.Reader) (err error) {
		if snap.machines, err = selectMachines(tx); err != nil {
			return err
		}
		for _, m := range snap.machines {
			if m.Unhashed, err = inventory.SelectUnhashed(tx, m.No); err != nil {
				return err
			}
			if m.onlyBackups, err = ServesOnlyBackups(tx, m.No); err != nil {
				return err
			}
			if m.Problem, err = selectListingProblem(tx, m.No); err != nil {
				return err
			}
		}
		snap.all, err = loadShown(tx, "", now, maxAge, snap.machines)
		snap.all = snap.backups.judge(snap.all, snap.machines)
		return err
	})
}

// Show returns the content of a key. NotFound: no daemon has it.
func (s *Service) Show(ctx context.Context, key string, maxAge time.Duration) (c *Content, err error) {
	isBackedUp := false
	err = s.store.View(ctx, func(tx store.Reader) (err error) {
		c, err = s.find(tx, key, maxAge)
		if err != nil {
			return err
		}
		ends, err := s.o.Backups().Ends(tx)
		isBackedUp = slices.ContainsFunc(c.Copies, backupList(ends).has)
		return err
	})
	if err != nil || !isBackedUp {
		return c, err
	}
	snap, err := s.snapshot(ctx, s.maxAge(maxAge), false)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(snap.all, func(shown *Content) bool { return shown.Key == key }); i >= 0 {
		c = snap.all[i]
	}
	return c, nil
}

func (s *Service) find(tx store.Reader, key string, maxAge time.Duration) (*Content, error) {
	unknown := fault.New(fault.NotFound, "no daemon is known to have content with this key")
	if key == "" {
		return nil, unknown
	}
	machines, err := selectMachines(tx)
	if err != nil {
		return nil, err
	}
	list, err := loadShown(tx, key, s.o.Clock.Now(), s.maxAge(maxAge), machines)
	if err != nil || len(list) == 0 {
		return nil, cmp.Or[error](err, unknown)
	}
	return list[0], nil
}

// Rotten returns the content with a rotten copy, the one found first at the beginning. It leaves out the folders of backups.
func (s *Service) Rotten(ctx context.Context) (list []*Content, err error) {
	err = s.store.View(ctx, func(tx store.Reader) error {
		list = nil
		backups, err := s.o.Backups().Ends(tx)
		if err != nil {
			return err
		}
		keys, err := selectRotten(tx)
		for _, key := range keys {
			c, err := ByKey(tx, key, s.o.Clock.Now(), s.maxAge(0))
			if err != nil {
				return err
			}
			if c != nil && slices.ContainsFunc(c.Copies, func(x *Copy) bool { return x.Damaged > 0 && !backupList(backups).has(x) }) {
				list = append(list, c)
			}
		}
		return err
	})
	return list, err
}

// CountRotten counts the copies with rotten files.
func (s *Service) CountRotten(ctx context.Context) (n int, err error) {
	return store.Get(ctx, s.store, countRotten)
}

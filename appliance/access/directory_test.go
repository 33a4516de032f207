package access_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/access"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
	"signalbox/store/storetest"
)

var dirStart = time.Date(2026, 1, 2, 3, 4, 5, 6000, time.UTC)

func dirMaster(s string) secret.Bytes { return secret.NewBytes([]byte(strings.Repeat(s, 32))) }

// dirBench is a Directory on a database of its own, with one project "shop".
type dirBench struct {
	*access.Directory
	t    *testing.T
	db   *store.DB
	clk  *clock.Fake
	hub  *wake.Hub
	log  *audit.Log
	shop access.Project
	who  access.Principal
}

func newDirBench(t *testing.T) *dirBench {
	t.Helper()
	clk := clock.NewFake(dirStart)
	b := &dirBench{t: t, clk: clk, hub: wake.New(), who: access.LocalPrincipal(),
		db: storetest.Open(t, func(o *store.Options) { o.Clock = clk })}
	b.use(access.SecretSet{Current: dirMaster("a")})
	p, err := b.CreateProject(t.Context(), b.who, access.NewProject{Slug: "shop", Name: "Shop"})
	if err != nil {
		t.Fatal(err)
	}
	b.shop = p
	return b
}

// audits returns the actions recorded, oldest first, and checks the chain.
func (b *dirBench) audits() []string {
	b.t.Helper()
	st := b.db
	rows, err := b.log.List(b.t.Context(), st, audit.Filter{}, 0, 5000)
	if err != nil {
		b.t.Fatal(err)
	}
	var out []string
	for _, r := range slices.Backward(rows) {
		out = append(out, r.Action)
	}
	if r, err := b.log.Verify(b.t.Context(), st); err != nil || !r.OK() {
		b.t.Fatalf("audit chain: %+v, %v", r, err)
	}
	return out
}

func (b *dirBench) wantAudits(want ...string) {
	b.t.Helper()
	if got := b.audits(); !slices.Equal(got, want) {
		b.t.Errorf("audit rows %q, want %q", got, want)
	}
}

func wantDirFault(t *testing.T, err error, code fault.Code) {
	t.Helper()
	if !fault.Is(err, code) {
		t.Errorf("got %v, want %s", err, code)
	}
}

// use puts a Directory with other secrets on the database, as a restart would.
func (b *dirBench) use(s access.SecretSet) {
	b.log = audit.New(s.AuditKeys())
	b.Directory = access.NewDirectory(b.db, s, b.log, b.hub, access.Options{Trouble: func(op string, err error) { b.t.Errorf("%s: %v", op, err) }})
}

func TestProjectLife(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	b := newDirBench(t)
	if b.shop.Environment != "production" || b.shop.Timezone != "UTC" || b.shop.RetentionDays != 30 ||
		b.shop.DefaultSchedulerOwner != "z4j-scheduler" || b.shop.AllowedSchedulers != nil || !b.shop.IsActive {
		t.Errorf("defaults: %+v", b.shop)
	}
	_, err := b.CreateProject(ctx, b.who, access.NewProject{Slug: "shop", Name: "Again"})
	wantDirFault(t, err, fault.Conflict)
	_, err = b.CreateProject(ctx, b.who, access.NewProject{Slug: "-", Name: "Bad"})
	wantDirFault(t, err, fault.Conflict)
	_, err = b.CreateProject(ctx, b.who, access.NewProject{Slug: "abc", Name: ""})
	wantDirFault(t, err, fault.Invalid)

	two, err := b.CreateProject(ctx, b.who, access.NewProject{Slug: "two", Name: "Two", AllowedSchedulers: []string{"x"}})
	if err != nil {
		t.Fatal(err)
	}
	b.clk.Advance(time.Minute)
	got, err := b.UpdateProject(ctx, b.who, "two", access.ProjectPatch{Name: access.SetTo("Deux"), Slug: access.SetTo("deux")})
	if err != nil || got.Name != "Deux" || got.Slug != "deux" || !slices.Equal(got.AllowedSchedulers, []string{"x"}) ||
		!got.UpdatedAt.Equal(dirStart.Add(time.Minute)) {
		t.Fatalf("%+v, %v", got, err)
	}
	stored, err := b.GetProject(ctx, "deux", false)
	if err != nil || stored.ID != two.ID || !stored.CreatedAt.Equal(dirStart) || stored.Name != "Deux" {
		t.Fatalf("%+v, %v", stored, err)
	}
	_, err = b.UpdateProject(ctx, b.who, "deux", access.ProjectPatch{Slug: access.SetTo("shop")})
	wantDirFault(t, err, fault.Conflict)
	_, err = b.UpdateProject(ctx, b.who, "deux", access.ProjectPatch{RetentionDays: access.SetTo(0)})
	wantDirFault(t, err, fault.Invalid)
	_, err = b.UpdateProject(ctx, b.who, "two", access.ProjectPatch{})
	wantDirFault(t, err, fault.NotFound)
	b.wantAudits("project.created", "project.created", "project.updated")
}

func TestFirstProject(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	b := newDirBench(t)
	if created, err := b.EnsureFirstProject(ctx); created || err != nil {
		t.Errorf("beside another: %v, %v", created, err)
	}
	b.db = storetest.Open(t)
	b.use(access.SecretSet{Current: dirMaster("a")})
	for i := range 2 {
		if created, err := b.EnsureFirstProject(ctx); created != (i == 0) || err != nil {
			t.Errorf("%d: %v, %v", i, created, err)
		}
	}
	if p, err := b.GetProject(ctx, "default", false); err != nil || p.Name != "Default" {
		t.Errorf("%+v, %v", p, err)
	}
	b.wantAudits("project.created")
}

func TestRecordRefusal(t *testing.T) {
	t.Parallel()
	b := newDirBench(t)
	ip := "192.0.2.9"
	err := b.RecordRefusal(t.Context(), audit.Entry{Action: "auth.ip_denied", TargetType: "auth_surface", TargetID: &ip,
		Result: audit.Failed, Outcome: audit.Deny, SourceIP: &ip})
	if err != nil {
		t.Fatal(err)
	}
	b.wantAudits("project.created", "auth.ip_denied")
}

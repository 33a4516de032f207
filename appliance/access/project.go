package access

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/google/uuid"

	"signalbox/appliance/access/right"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/store"
)

// Project is a tenant: agents, events and commands belong to exactly one (agents A.1).
type Project struct {
	No                    int64 // key inside the database, never shown
	ID                    uuid.UUID
	Slug                  string
	Name                  string
	Description           *string
	Environment           string
	Timezone              string
	RetentionDays         int
	IsActive              bool // false: archived
	DefaultSchedulerOwner string
	AllowedSchedulers     []string // nil: unrestricted
	CreatedAt, UpdatedAt  time.Time

	// RetentionFollowsServer is set until somebody chooses RetentionDays. The server's retention then applies, also if it is longer.
	RetentionFollowsServer bool
}

// AskedDays is the retention that the project asks of a server that keeps so many days.
func (p *Project) AskedDays(serverDays int) int {
	if p.RetentionFollowsServer {
		return max(p.RetentionDays, serverDays)
	}
	return p.RetentionDays
}

// Defaults of a new project (agents A.1).
const (
	DefaultEnvironment    = "production"
	DefaultTimezone       = "UTC"
	DefaultRetentionDays  = 30
	DefaultSchedulerOwner = "z4j-scheduler"
	firstProjectSlug      = "default"
)

const (
	maxNameLen        = 200
	maxDescriptionLen = 2000
	maxRetentionDays  = 3650
	maxSchedulers     = 32
)

var (
	slugRule  = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{1,48}[a-z0-9]$`)
	slugPath  = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,48}[a-z0-9]$`)
	ownerRule = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,39}$`)
)

// NewProject asks for a project. Empty and zero fields take their defaults; Slug and Name are required.
type NewProject struct {
	Slug                  string
	Name                  string
	Description           *string
	Environment           string
	Timezone              string
	RetentionDays         *int
	DefaultSchedulerOwner string
	AllowedSchedulers     []string // nil: unrestricted
}

// Change is one field of a patch: the zero Change keeps what is there.
type Change[T any] struct {
	Set bool
	To  T
}

// SetTo is the Change to a value.
func SetTo[T any](v T) Change[T] { return Change[T]{Set: true, To: v} }

func (c Change[T]) apply(field *T) {
	if c.Set {
		*field = c.To
	}
}

// ProjectPatch changes some fields of a project.
type ProjectPatch struct {
	Slug                  Change[string]
	Name                  Change[string]
	Description           Change[*string]
	Environment           Change[string]
	Timezone              Change[string]
	RetentionDays         Change[int]
	DefaultSchedulerOwner Change[string]
	AllowedSchedulers     Change[[]string] // nil: unrestricted
}

// fields names what the patch changes, for the audit row.
func (p *ProjectPatch) fields() []string {
	var out []string
	for _, f := range []struct {
		name string
		set  bool
	}{
		{"slug", p.Slug.Set}, {"name", p.Name.Set}, {"description", p.Description.Set},
		{"environment", p.Environment.Set}, {"timezone", p.Timezone.Set}, {"retention_days", p.RetentionDays.Set},
		{"default_scheduler_owner", p.DefaultSchedulerOwner.Set}, {"allowed_schedulers", p.AllowedSchedulers.Set},
	} {
		if f.set {
			out = append(out, f.name)
		}
	}
	return out
}

// Apply returns the project with the patch on it.
func (p *ProjectPatch) Apply(to Project) Project {
	p.Slug.apply(&to.Slug)
	p.Name.apply(&to.Name)
	p.Description.apply(&to.Description)
	p.Environment.apply(&to.Environment)
	p.Timezone.apply(&to.Timezone)
	p.RetentionDays.apply(&to.RetentionDays)
	to.RetentionFollowsServer = to.RetentionFollowsServer && !p.RetentionDays.Set
	p.DefaultSchedulerOwner.apply(&to.DefaultSchedulerOwner)
	p.AllowedSchedulers.apply(&to.AllowedSchedulers)
	return to
}

// ValidSlugPath reports whether a slug in a path can name a project at all; one that cannot is answered NotFound without
// a lookup (agents A.1).
func ValidSlugPath(slug string) bool { return slugPath.MatchString(slug) }

// Validate checks a project, but for its zone, against agents A.1 and names the first that breaks its rule. A bad
// slug is a Conflict, as a taken one is (agents H.4); everything else is Invalid.
func (p *Project) Validate() error {
	if !slugRule.MatchString(p.Slug) {
		return fault.New(fault.Conflict,
			"slug: must be 3..50 characters of a-z, 0-9 and hyphen, with no hyphen at either end").With("field", "slug")
	}
	if err := CheckLabel("name", p.Name); err != nil {
		return err
	}
	if p.Description != nil {
		if err := checkText("description", *p.Description, maxDescriptionLen); err != nil {
			return err
		}
	}
	if !ownerRule.MatchString(p.Environment) {
		return fault.Field("environment", "%s", ownerText)
	}
	if p.RetentionDays < 1 || p.RetentionDays > maxRetentionDays {
		return fault.Field("retention_days", "must be 1..%d", maxRetentionDays)
	}
	if !ownerRule.MatchString(p.DefaultSchedulerOwner) {
		return fault.Field("default_scheduler_owner", "%s", ownerText)
	}
	if len(p.AllowedSchedulers) > maxSchedulers {
		return fault.Field("allowed_schedulers", "must have at most %d names", maxSchedulers)
	}
	for _, s := range p.AllowedSchedulers {
		if !ownerRule.MatchString(s) {
			return fault.Field("allowed_schedulers", "each name %s", ownerText)
		}
	}
	return nil
}

// resolveZone gives the time zone the spelling of the IANA database. It is not part of Validate, because a project that
// was stored with an unknown zone must still take changes of its other fields.
func (p *Project) resolveZone() error {
	zone, err := input.Zone(p.Timezone)
	if err != nil {
		return fault.Field("timezone", "%v", err)
	}
	p.Timezone = zone.String()
	return nil
}

const ownerText = "must start with a-z and have at most 40 characters of a-z, 0-9, underscore and hyphen"

// CheckLabel checks a one-line name of 1..200 characters.
func CheckLabel(field, s string) error {
	if n := utf8.RuneCountInString(s); n < 1 || n > maxNameLen {
		return fault.Field(field, "must have 1..%d characters", maxNameLen)
	}
	if !utf8.ValidString(s) || strings.ContainsFunc(s, unicode.IsControl) {
		return fault.Field(field, "must not hold control characters")
	}
	if strings.TrimSpace(s) == "" {
		return fault.Field(field, "must not be blank")
	}
	return nil
}

// checkText checks a text that may have several lines.
func checkText(field, s string, limit int) error {
	if utf8.RuneCountInString(s) > limit {
		return fault.Field(field, "must have at most %d characters", limit)
	}
	bad := func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\r' && r != '\t' }
	if !utf8.ValidString(s) || strings.ContainsFunc(s, bad) {
		return fault.Field(field, "must not hold control characters")
	}
	return nil
}

// project fills the defaults in.
func (n *NewProject) project() Project {
	p := Project{
		Slug: n.Slug, Name: n.Name, Description: n.Description, Environment: cmp.Or(n.Environment, DefaultEnvironment),
		Timezone: cmp.Or(n.Timezone, DefaultTimezone), RetentionDays: DefaultRetentionDays, IsActive: true,
		DefaultSchedulerOwner: cmp.Or(n.DefaultSchedulerOwner, DefaultSchedulerOwner),
		AllowedSchedulers:     slices.Clone(n.AllowedSchedulers), RetentionFollowsServer: n.RetentionDays == nil,
	}
	if n.RetentionDays != nil {
		p.RetentionDays = *n.RetentionDays
	}
	return p
}

// CreateProject stores a new active project. Conflict for a bad or taken slug, Invalid for another bad field.
func (d *Directory) CreateProject(ctx context.Context, who Principal, n NewProject) (Project, error) {
	p := n.project()
	if err := cmp.Or(p.Validate(), p.resolveZone()); err != nil {
		return Project{}, err
	}
	err := d.st.Update(ctx, "create project", func(tx *store.Tx) error { return d.createProject(tx, who, &p) })
	if err != nil {
		return Project{}, err
	}
	return p, nil
}

func (d *Directory) createProject(tx *store.Tx, who Principal, p *Project) (err error) {
	p.ID, p.CreatedAt, p.UpdatedAt = uuid.New(), tx.Now(), tx.Now()
	if p.No, err = InsertProject(tx, *p); err != nil {
		return slugTaken(err, p.Slug)
	}
	return Record(tx, d.log, who, "project.created", p.No, "project", p.ID.String(), map[string]any{"slug": p.Slug})
}

func slugTaken(err error, slug string) error {
	if fault.Is(err, fault.Conflict) {
		return fault.Wrap(fault.Conflict, err, "slug: is taken").With("field", "slug").With("slug", slug)
	}
	return err
}

// EnsureFirstProject creates the project "default" in a database that never had one, and reports whether it did.
func (d *Directory) EnsureFirstProject(ctx context.Context) (created bool, err error) {
	var total int
	count := func(tx store.Reader) (err error) {
		_, total, err = countProjects(tx)
		return err
	}
	if err := d.st.View(ctx, count); err != nil || total > 0 {
		return false, err
	}
	n := NewProject{Slug: firstProjectSlug, Name: "Default"}
	err = d.st.Update(ctx, "create first project", func(tx *store.Tx) error {
		created = false
		if err := count(tx); err != nil || total > 0 {
			return err
		}
		p := n.project()
		created = true
		return d.createProject(tx, Principal{}, &p)
	})
	return created && err == nil, err
}

// GetProject finds an active project by its slug; an archived one is NotFound unless asked for.
func (d *Directory) GetProject(ctx context.Context, slug string, includeArchived bool) (Project, error) {
	if !ValidSlugPath(slug) {
		return Project{}, fault.New(fault.NotFound, "project not found")
	}
	return store.Get(ctx, d.st, func(tx store.Reader) (Project, error) { return ProjectBySlug(tx, slug, includeArchived) })
}

func ProjectBySlug(tx store.Reader, slug string, includeArchived bool) (Project, error) {
	if !ValidSlugPath(slug) {
		return Project{}, fault.New(fault.NotFound, "project not found")
	}
	p, err := selectProjectBySlug(tx, slug)
	if id, bad := uuid.Parse(slug); bad == nil && fault.Is(err, fault.NotFound) {
		p, err = ProjectByID(tx, id) // the id that its JSON shows will do as well
	}
	if err != nil {
		return Project{}, fault.Named(err, "project")
	}
	if !p.IsActive && !includeArchived {
		return Project{}, fault.New(fault.NotFound, "project not found")
	}
	return p, nil
}

// ListProjects returns the projects by slug, the active ones or all.
func (d *Directory) ListProjects(ctx context.Context, includeArchived bool) ([]Project, error) {
	return store.Get(ctx, d.st, func(tx store.Reader) ([]Project, error) { return selectProjects(tx, includeArchived) })
}

// UpdateProject changes an active project. Errors as of CreateProject, and NotFound.
func (d *Directory) UpdateProject(ctx context.Context, who Principal, slug string, patch ProjectPatch) (Project, error) {
	var p Project
	err := d.st.Update(ctx, "update project", func(tx *store.Tx) error {
		before, err := ProjectBySlug(tx, slug, false)
		if err != nil {
			return err
		}
		if p = patch.Apply(before); len(patch.fields()) == 0 {
			return nil
		}
		if err := p.Validate(); err != nil {
			return err
		}
		if p.Timezone != before.Timezone {
			if err := p.resolveZone(); err != nil {
				return err
			}
		}
		p.UpdatedAt = tx.Now()
		if err := UpdateProject(tx, p); err != nil {
			return slugTaken(err, p.Slug)
		}
		if err := d.opts.ProjectChanged(tx, p); err != nil {
			return err
		}
		meta := map[string]any{"slug": p.Slug, "fields": patch.fields()}
		if before.Slug != p.Slug {
			meta["previous_slug"] = before.Slug
			right.Changing(tx, d.hub, AccessKey{})
		}
		return Record(tx, d.log, who, "project.updated", p.No, "project", p.ID.String(), meta)
	})
	if err != nil {
		return Project{}, err
	}
	return p, nil
}

// ArchiveProject takes a project out of use: its agents are refused and its sessions woken to end. Archiving it again
// changes nothing. Conflict when it is the last active one.
func (d *Directory) ArchiveProject(ctx context.Context, who Principal, slug string) error {
	return d.st.Update(ctx, "archive project", func(tx *store.Tx) error {
		p, err := ProjectBySlug(tx, slug, true)
		if err != nil || !p.IsActive {
			return err
		}
		active, _, err := countProjects(tx)
		if err != nil {
			return err
		}
		if active <= 1 {
			return fault.New(fault.Conflict, "the last active project cannot be archived").With("slug", p.Slug)
		}
		right.Changing(tx, d.hub, AccessKey{})
		_, err = d.setActive(tx, who, p, false, "project.archived")
		return err
	})
}

// ActivateProject brings an archived project back; its agents are admitted again. Activating an active one changes
// nothing.
func (d *Directory) ActivateProject(ctx context.Context, who Principal, slug string) (Project, error) {
	var p Project
	err := d.st.Update(ctx, "activate project", func(tx *store.Tx) error {
		var err error
		if p, err = ProjectBySlug(tx, slug, true); err != nil || p.IsActive {
			return err
		}
		p, err = d.setActive(tx, who, p, true, "project.updated")
		return err
	})
	if err != nil {
		return Project{}, err
	}
	return p, nil
}

func (d *Directory) setActive(tx *store.Tx, who Principal, p Project, active bool, action string) (Project, error) {
	p.IsActive, p.UpdatedAt = active, tx.Now()
	if err := UpdateProject(tx, p); err != nil {
		return p, err
	}
	if err := d.opts.ProjectChanged(tx, p); err != nil {
		return p, err
	}
	if err := d.opts.ActiveChanged(tx, p); err != nil {
		return p, err
	}
	meta := map[string]any{"slug": p.Slug, "is_active": active}
	return p, Record(tx, d.log, who, action, p.No, "project", p.ID.String(), meta)
}

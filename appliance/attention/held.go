package attention

import (
	"context"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/held"
	"signalbox/appliance/kit/human"
)

// HeldResource is the resource whose scopes let a caller see or decide the item.
func HeldResource(it held.Item) string {
	switch {
	case it.ProjectNo == 0:
		return "archive"
	case it.Kind == held.ScheduledRun:
		return "schedules"
	}
	return "commands"
}

// ofHeld adds one concern for all the held work that the caller may read. Whoever may read the status learns of all of it.
func (s *Service) ofHeld(ctx context.Context, q Query, l *List) error {
	items, restoredAt, err := s.src.Held.List(ctx)
	if err != nil || len(items) == 0 {
		return err
	}
	projects, err := s.src.Access.ListProjects(ctx, true)
	if err != nil {
		return err
	}
	items = slices.DeleteFunc(items, func(it held.Item) bool {
		var id *uuid.UUID
		slug := ""
		if i := slices.IndexFunc(projects, func(p access.Project) bool { return p.No == it.ProjectNo }); i >= 0 {
			id, slug = &projects[i].ID, projects[i].Slug
		}
		return q.Project != "" && q.Project != slug || !q.reads(HeldResource(it), id) && !q.reads("home", nil)
	})
	if n := int64(len(items)); n > 0 {
		l.add(Concern{Key: string(WorkHeld), Kind: WorkHeld, Level: Held, Project: q.Project, Count: n, Since: restoredAt,
			Title:  human.Plural(n, "item is", "items are") + " held after a restore",
			Detail: "This work may have run after the backup was made. It waits until you run or skip it.", Next: "signalbox held list"})
	}
	return nil
}

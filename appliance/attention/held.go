package attention

import (
	"context"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/condition"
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

// heldWork adds one concern for all the held work that the caller may read. Whoever may read the status learns of all of it.
func (v survey) heldWork(ctx context.Context) error {
	q := v.query
	items, restoredAt, err := v.src.Held.List(ctx)
	if err != nil || len(items) == 0 {
		return err
	}
	projects, err := v.src.Access.ListProjects(ctx, true)
	if err != nil {
		return err
	}
	items = slices.DeleteFunc(items, func(it held.Item) bool {
		var id *uuid.UUID
		slug := ""
		if i := slices.IndexFunc(projects, func(p access.Project) bool { return p.No == it.ProjectNo }); i >= 0 {
			id, slug = &projects[i].ID, projects[i].Slug
		}
		return q.Project != "" && q.Project != slug || !q.reads(HeldResource(it), id) && !v.sees(condition.WorkHeld)
	})
	if n := int64(len(items)); n > 0 {
		v.put(condition.WorkHeld, Concern{Key: condition.WorkHeld.Name, Project: q.Project, Count: n, Since: restoredAt,
			Title:    human.Plural(n, "item is", "items are") + " held after a restore",
			Detail:   "This work may have run after the backup was made. It waits until you run or skip it.",
			alerting: alerting{stage: restoredAt.UTC().String()}})
	}
	return nil
}

package client

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"signalbox/appliance/archive/backend"
)

// deletesAtLimit reports whether the client will delete the files of a torrent: it has a share limit, and that is the action.
func (a *About) deletesAtLimit(t *Torrent) bool {
	if t.Limits != nil && t.Limits.Action != "" {
		return t.Limited && t.Limits.Action == backend.ActionRemoveWithFiles
	}
	deletes, _ := a.Deletion.In(t.Category)
	return t.Limited && deletes
}

// deletesAtLimit goes by the client's settings as they are now, because an eviction rests on the result.
func (b *Backend) deletesAtLimit(ctx context.Context, t *Torrent) (bool, error) {
	if !t.Limited {
		return false, nil
	}
	a, err := b.ask(ctx)
	return err == nil && a.deletesAtLimit(t), err
}

// diagnoseHazards reports the settings by which a client deletes, moves or deselects content on its own.
func diagnoseHazards(f *findings, a *About, list []Torrent) {
	if a.Deletion.Global {
		f.add(TopicShareLimit, Warning, "%s deletes the files of a torrent that reaches its share limit, archived copies too; have it stop the torrent instead", a.Name)
	}
	if names := a.Deletion.Deleting; len(names) > 0 {
		f.add(TopicShareLimit, Warning, "%s deletes the files of a torrent that reaches its share limit in these categories and their subcategories, "+
			"archived copies too: %s; have it stop the torrent instead", a.Name, firstFew(names))
	}
	var doomed []string
	for _, t := range list {
		if a.deletesAtLimit(&t) {
			doomed = append(doomed, t.Name)
		}
	}
	if len(doomed) > 0 {
		slices.Sort(doomed)
		f.add(TopicShareLimit, Warning, "%s will delete the files of these torrents at their share limits: %s; remove the limits of those that must stay",
			a.Name, firstFew(doomed))
	}
	if a.ExcludesNames {
		f.add(TopicExcludedNames, Warning, "%s deselects the files of a new torrent that match its excluded file names; a job selects them again, "+
			"and the client then reads that torrent once more", a.Name)
	}
	if len(a.Scripts) > 0 {
		f.add(TopicScripts, Warning, "%s runs a program %s, also for archived copies; make sure that it does not move or delete their files",
			a.Name, strings.Join(a.Scripts, " and "))
	}
}

// firstFew quotes the first names and counts the rest.
func firstFew(names []string) string {
	const most = 5
	var quoted []string
	for _, name := range names[:min(len(names), most)] {
		quoted = append(quoted, fmt.Sprintf("%q", shown(name)))
	}
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(quoted, ", "), len(names)-most)
	}
	return strings.Join(quoted, ", ")
}

package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
)

// Topic is what a finding is about.
type Topic string

// The topics.
const (
	TopicReach            Topic = "connection"
	TopicPassword         Topic = "password"
	TopicVersion          Topic = "version"
	TopicPathMap          Topic = "path map"
	TopicIncompleteFolder Topic = "incomplete folder"
	TopicAutoManagement   Topic = "automatic management"
	TopicTorrentsDir      Topic = "torrent files"
	TopicDownloadFolder   Topic = "download folder"
	TopicShareLimit       Topic = "share limit"
	TopicExcludedNames    Topic = "excluded file names"
	TopicScripts          Topic = "scripts"
)

// Level is how bad a finding is.
type Level uint8

// The levels.
const (
	Good    Level = iota
	Warning       // jobs work, and something may still hurt
	Failure       // jobs would fail
)

// Finding is one thing that Diagnose found, in a sentence for a person.
type Finding struct {
	Topic Topic
	Level Level
	Text  string
}

type findings []Finding

func (f *findings) add(topic Topic, level Level, format string, args ...any) {
	*f = append(*f, Finding{topic, level, fmt.Sprintf(format, args...)})
}

// fail files an error under its own topic, if it has one.
func (f *findings) fail(topic Topic, err error) {
	d := backend.Detail(err)
	f.add(cmp.Or(Topic(d.GetDetails()["topic"]), topic), Failure, "%s", d.GetMessage())
}

// Diagnose tries what jobs need of the client. It ends at once if the client cannot be used at all. To prove the path map it
// puts a small file into each root for a moment, and qBittorrent gets a stopped torrent of that file.
func (b *Backend) Diagnose(ctx context.Context) []Finding {
	var f findings
	a, err := b.ask(ctx)
	var list []Torrent
	if err == nil {
		list, err = b.all(ctx)
	}
	if err != nil {
		f.fail(TopicReach, err)
		return f
	}
	f.add(TopicPassword, Good, "%s accepts this daemon's login", a.Name)
	if a.Untried {
		f.add(TopicVersion, Warning, "%s %s is newer than every version that is known to work; try a small torrent first", a.Name, a.Version)
	} else {
		f.add(TopicVersion, Good, "%s %s is supported", a.Name, a.Version)
	}
	b.diagnosePaths(ctx, &f, a, list)
	b.diagnoseFolders(&f, a, list)
	b.diagnoseTorrentFiles(ctx, &f, a, list)
	diagnoseSettings(&f, a, list)
	diagnoseHazards(&f, a, list)
	return f
}

func (b *Backend) diagnosePaths(ctx context.Context, f *findings, a *About, list []Torrent) {
	dirs := map[string]bool{}
	add := func(clientDir string) bool {
		top, _, err := b.mappedTop(clientDir)
		if err == nil {
			dirs[top] = true
		}
		return err == nil
	}
	for _, m := range b.o.Paths {
		add(m.Client)
	}
	for _, r := range b.o.Roots {
		if slices.ContainsFunc(b.o.Paths, func(m Mapping) bool { return within(m.Local, path.Clean(r.Dir.Dir())) }) {
			continue // the client may know no more of the root than that part
		}
		dir, err := b.UnmapPath(backend.Location{RootID: r.ID})
		if err != nil {
			f.fail(TopicPathMap, err)
		} else {
			add(dir)
		}
	}
	outside := slices.DeleteFunc(slices.Clone(list), func(t Torrent) bool { return add(t.Dir) })
	b.mu.Lock()
	clear(b.proven)
	b.mu.Unlock()
	for _, dir := range slices.Sorted(maps.Keys(dirs)) {
		switch err := b.provePath(ctx, a, dir); {
		case errors.As(err, new(unwritable)):
			f.add(TopicPathMap, Warning, "cannot write to %s, so its path cannot be tested and it cannot receive content: %s", b.local(dir),
				backend.Detail(err).GetMessage())
		case err != nil:
			f.fail(TopicPathMap, err)
		default:
			f.add(TopicPathMap, Good, "%s sees at its path %s the files written to %s", a.Name, dir, b.local(dir))
		}
	}
	if len(outside) > 0 {
		f.add(TopicPathMap, Warning, "%d of %d torrents are outside the content roots and cannot be copied, such as those in the "+
			"client's %s; add a root or map the path",
			len(outside), len(list), shown(outside[0].Dir))
	}
}

// maxFolderFindings keeps one disk that is not mounted from filling the screen.
const maxFolderFindings = 5

// diagnoseFolders finds a disk that is not mounted before the client does, and wants to check everything again.
func (b *Backend) diagnoseFolders(f *findings, a *About, list []Torrent) {
	holds := map[string]int{path.Clean(a.DownloadDir): 0}
	for _, t := range list {
		if t.Complete || t.Activity == Broken {
			holds[path.Clean(t.Dir)]++
		}
	}
	told := 0
	for _, dir := range slices.Sorted(maps.Keys(holds)) {
		at, err := b.MapPath(dir)
		if err != nil || told == maxFolderFindings {
			continue
		}
		root, _ := disk.FindRoot(b.o.Roots, at.RootID)
		empty, err := root.Dir.IsEmpty(at.Dir)
		state := "is empty"
		switch {
		case err == nil && (!empty || holds[dir] == 0):
			continue
		case beneath.IsNotFound(err):
			state = "is missing"
		case err != nil:
			state = "cannot be read"
		}
		if told++; holds[dir] == 0 {
			f.add(TopicDownloadFolder, Warning, "%s, the default folder of %s, %s", shown(b.local(dir)), a.Name, state)
		} else {
			f.add(TopicDownloadFolder, Failure, "%s %s, and %s has %d torrents there; if a disk is not mounted, mount it before the client checks or starts them",
				shown(b.local(dir)), state, a.Name, holds[dir])
		}
	}
	if told == 0 {
		f.add(TopicDownloadFolder, Good, "no folder of %s below the content roots is missing or empty", a.Name)
	}
}

func (b *Backend) diagnoseTorrentFiles(ctx context.Context, f *findings, a *About, list []Torrent) {
	if i := slices.IndexFunc(list, func(t Torrent) bool { return t.Bytes > 0 }); i >= 0 {
		if _, _, err := b.clientsMetainfo(ctx, list[i]); errors.As(err, new(noMetainfo)) {
			f.add(TopicTorrentsDir, Failure, "%s; until then torrents can arrive here, and only those can leave", backend.Detail(err).GetMessage())
			return
		}
	} else if dir := cmp.Or(b.o.TorrentsDir, b.local(a.TorrentsDir)); dir != "" {
		root, err := beneath.Open(dir, beneath.Options{})
		if err != nil {
			f.add(TopicTorrentsDir, Warning, "the torrent files of %s cannot be read in %s; torrents can arrive here, and only those can leave; %s",
				a.Name, shown(dir), nameTorrentsDir)
			return
		}
		root.Close()
	} else {
		return
	}
	f.add(TopicTorrentsDir, Good, "the torrent files of %s can be read", a.Name)
}

func diagnoseSettings(f *findings, a *About, list []Torrent) {
	var diverted, managed int
	for _, t := range list {
		if t.Diverted {
			diverted++
		}
		if t.Managed {
			managed++
		}
	}
	switch {
	case a.Diverts && a.IncompleteDir != "":
		f.add(TopicIncompleteFolder, Warning, "%s moves a torrent to %s when a check finds one wrong piece, overwriting files there; "+
			"torrents that arrive by a job are exempt, its %d others are not", a.Name, shown(a.IncompleteDir), diverted)
	case diverted > 0:
		f.add(TopicIncompleteFolder, Warning, "%d torrents have an incomplete folder of their own, to which %s moves them when a check finds one wrong piece",
			diverted, a.Name)
	default:
		f.add(TopicIncompleteFolder, Good, "%s moves no finished content to an incomplete folder", a.Name)
	}
	if a.Manages || managed > 0 {
		f.add(TopicAutoManagement, Warning, "automatic management is on for new torrents or for some (%d now): %s moves those when their category changes, "+
			"which fails a job that is reading them; torrents that arrive by a job are not managed", managed, a.Name)
	} else {
		f.add(TopicAutoManagement, Good, "%s moves no torrent by its category", a.Name)
	}
}

// Folders returns the directories that a configuration should cover, in the client's paths: its default folder, then those of
// its torrents. One that lies in another is left out, but for the first.
func Folders(ctx context.Context, d Driver) ([]string, error) {
	a, err := d.About(ctx)
	if err != nil {
		return nil, err
	}
	list, err := d.List(ctx)
	if err != nil {
		return nil, err
	}
	dirs := map[string]bool{}
	for _, t := range list {
		dirs[path.Clean(t.Dir)] = true
	}
	var out []string
	for _, dir := range append([]string{path.Clean(a.DownloadDir)}, slices.Sorted(maps.Keys(dirs))...) {
		if path.IsAbs(dir) && !slices.ContainsFunc(out, func(top string) bool { return within(dir, top) }) {
			out = append(out, dir)
		}
	}
	return out, nil
}

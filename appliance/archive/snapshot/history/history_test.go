package history_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/appliancetest/testkit"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/snapshot"
	"signalbox/appliance/archive/snapshot/history"
)

const (
	log      = pb.BackupTopic_BACKUP_TOPIC_LOG
	files    = pb.BackupTopic_BACKUP_TOPIC_FILES
	changes  = pb.BackupTopic_BACKUP_TOPIC_CHANGES
	search   = pb.BackupTopic_BACKUP_TOPIC_SEARCH
	versions = pb.BackupTopic_BACKUP_TOPIC_VERSIONS
)

// listed has "PATH SIZE CHANGE" for each file.
func listed(r *pb.BackupResponse) string {
	var rows []string
	for _, f := range r.GetFiles() {
		change := strings.NewReplacer("FILE_CHANGE_", "", "UNSPECIFIED", "").Replace(f.GetChange().String())
		rows = append(rows, strings.Join(strings.Fields(fmt.Sprintln(f.GetPath(), f.GetBytes(), strings.ToLower(change), f.GetRenamedFrom(),
			map[bool]string{true: "evicted"}[f.GetEvicted()])), " "))
	}
	return strings.Join(rows, ", ")
}

// thinned has lost the snapshots with the last version of cv, and all that had brief.
func thinned(t *testing.T) *disk {
	d := newDisk(t)
	d.snapshot(day(0), "cv=1 old/Re\u0301sume\u0301=1234 films/a=12345 same=123456 kind=1234567")
	d.deleted(day(10), "cv=22 brief=333")
	d.snapshot(day(30), "new/Re\u0301sume\u0301=1234 films/a=12345 same=123456 kind/x=y")
	d.add(snapshot.Snapshot{Time: day(31), Tree: d.tree("new/Re\u0301sume\u0301=1234 same=654321 kind/x=y empty/"),
		Evictions: []snapshot.Eviction{{ID: "e", Tree: d.tree("films/a=12345")}}})
	return d
}

func TestWhatAThinnedHistoryLists(t *testing.T) {
	d, at := thinned(t), func(n int) *timestamppb.Timestamp { return timestamppb.New(day(n)) }
	const resume = "Re\u0301sume\u0301 4"
	for _, c := range []struct {
		q    *pb.BackupQuery
		want string
	}{
		{&pb.BackupQuery{Topic: files}, "empty 0, films 0 evicted, kind 0, new 0, same 6"},
		{&pb.BackupQuery{Topic: files, Path: "films"}, "films/a 5 evicted"},
		{&pb.BackupQuery{Topic: files, Offset: 3, Limit: 1}, "new 0"},
		{&pb.BackupQuery{Topic: files, Path: "old"}, "old/" + resume},
		{&pb.BackupQuery{Topic: files, Path: "new/R\u00e9sum\u00e9"}, "new/" + resume},
		{&pb.BackupQuery{Topic: files, Path: "cv"}, "cv 2"},
		{&pb.BackupQuery{Topic: files, Path: "cv", AsOf: at(1)}, "cv 1"},
		{&pb.BackupQuery{Topic: changes}, "empty 0 added, same 6 changed"},
		{&pb.BackupQuery{Topic: changes, AsOf: at(30)}, "cv 1 removed, kind 7 removed, kind/x 1 added, new/" + resume + " renamed old/Re\u0301sume\u0301"},
		{&pb.BackupQuery{Topic: changes, Path: "old", Since: at(0)}, "old/" + resume + " removed"},
		{&pb.BackupQuery{Topic: changes, Path: "same", Since: at(-1)}, "same 6 added"},
		{&pb.BackupQuery{Topic: search, Words: "SUM\u00c9"}, "new/" + resume + ", old/" + resume + " removed"},
		{&pb.BackupQuery{Topic: search, Words: "r old/"}, "old/" + resume + " removed"},
		{&pb.BackupQuery{Topic: search, Words: "rie"}, "brief 3 removed"},
		{&pb.BackupQuery{Topic: search, Words: "cv"}, "cv 2 removed"},
		{&pb.BackupQuery{Topic: search, Words: "cv", Path: "cv"}, "cv 2 removed"},
		{&pb.BackupQuery{Topic: search, Words: "a", Path: "films"}, "films/a 5"},
		{&pb.BackupQuery{Topic: versions}, "brief 3 removed, cv 2 removed, cv 1 changed, kind 7 removed, same 6 changed"},
		{&pb.BackupQuery{Topic: versions, Path: "same", WithNewest: true}, "same 6, same 6 changed"},
	} {
		if got := listed(d.ask(c.q)); got != c.want {
			t.Errorf("%v:\n got %s\nwant %s", c.q, got, c.want)
		}
	}
	var counts []string
	for _, s := range d.ask(&pb.BackupQuery{Topic: log}).GetSnapshots() {
		c := s.GetChanges()
		counts = append(counts, fmt.Sprint(c.GetAdded(), c.GetChanged(), c.GetRemoved(), c.GetRenamed()))
	}
	if got, want := strings.Join(counts, ", "), "1 1 0 0, 1 0 2 1, 5 0 0 0"; got != want {
		t.Errorf("the counts are %s, want %s", got, want)
	}
}

func TestEachListedTimeSelectsItsVersion(t *testing.T) {
	d := thinned(t)
	late := day(40)
	for i, at := range []time.Time{late, late, late.Add(time.Nanosecond), late.Add(time.Millisecond), late.Add(time.Second), late.Add(-time.Hour)} {
		d.snapshot(at, fmt.Sprint("same=", i))
	}
	all := d.ask(&pb.BackupQuery{Topic: versions, WithNewest: true}).GetFiles()
	if len(all) != 15 {
		t.Errorf("there are %d versions", len(all))
	}
	for _, v := range all {
		for _, at := range []*timestamppb.Timestamp{v.GetAsOf(), v.GetUntil()} {
			if got := d.ask(&pb.BackupQuery{Topic: files, Path: v.GetPath(), AsOf: at}).GetFile(); got.GetSha256() != v.GetSha256() {
				t.Errorf("%v selects %v, want %v", at.AsTime(), got, v)
			}
		}
	}
}

func TestDamageIsAnnouncedAndTheRestIsListed(t *testing.T) {
	d := newDisk(t)
	for i, files := range []string{"first=1", "second=2", "third=3"} {
		d.snapshot(day(i), files)
	}
	d.write(pageFile(d.tree("second=2")), []byte("rot"))
	if r := d.ask(&pb.BackupQuery{Topic: search, Words: "ir"}); listed(r) != "first 1 removed, third 1" || r.GetWarning() == "" {
		t.Errorf("a search finds %v", r)
	}
	if r := d.ask(&pb.BackupQuery{Topic: log}); len(r.GetSnapshots()) != 3 || r.GetSnapshots()[0].GetChanges() != nil || r.GetWarning() == "" {
		t.Errorf("the snapshots are %v", r)
	}
	if r := d.ask(&pb.BackupQuery{Topic: versions, Path: "first"}); listed(r) != "first 1 removed" || r.GetWarning() == "" {
		t.Errorf("the versions are %v", r)
	}
}

func TestASearchReadsAllPagesOfALargeDirectory(t *testing.T) {
	d := newDisk(t)
	for i, last := range []string{"z-old=1", "z-new=22"} {
		first, second := d.tree("a-new=333"), d.tree(last)
		index := append(append([]byte{'I'}, first[:]...), second[:]...)
		d.write(pageFile(sha256.Sum256(index)), index)
		d.add(snapshot.Snapshot{Time: day(i), Tree: sha256.Sum256(index)})
	}
	if got := listed(d.ask(&pb.BackupQuery{Topic: search, Words: "-"})); got != "a-new 3, z-new 2, z-old 1 removed" {
		t.Error(got)
	}
}

func TestALargeChangeLeavesTheChoiceToTheUser(t *testing.T) {
	d := newDisk(t)
	d.snapshot(day(0), "a=good b=good c=good")
	d.add(snapshot.Snapshot{Time: day(1), Tree: d.tree("a=bad b=good"), Pinned: 1})
	d.with(func(h *history.History) {
		for path, want := range map[string]int{"": 2, "a": 2, "b": 1, "c": 1} {
			found, err := h.Find(path, time.Time{})
			if len(found) != want || path != "" && found[0].Entry.Hash != sha256.Sum256([]byte("good")) {
				t.Errorf("%q is found %d times: %v", path, len(found), err)
			}
		}
	})
}

func TestWhichBackupALocalPathMeans(t *testing.T) {
	own, shared := newDisk(t), newDisk(t)
	own.snapshot(day(0), "a=1")
	for name, files := range map[string]string{"desk": "docs/a=1 both=1", "laptop": "mail/b=2 both=2"} {
		shared.name = name
		shared.snapshot(day(0), files)
	}
	link := filepath.Join(t.TempDir(), "link")
	testkit.NoError(t, errors.Join(os.Mkdir(own.dir+"/sub", 0o700), os.Symlink(own.dir+"/sub", link)))
	for path, want := range map[string]string{
		own.dir:                   " ",
		own.dir + "/gone/a\nb":    ` gone/a\x0ab`,
		own.dir + `/gone/a\x0ab`:  ` gone/a\x0ab`,
		link:                      " sub",
		shared.dir + "/mail/b":    "laptop mail/b",
		shared.dir + "/both":      "several backups",
		shared.dir + "/a-torrent": history.ErrNoCopy.Error(),
		filepath.Dir(own.dir):     history.ErrNoCopy.Error(),
		shared.dir + "/" + snapshot.Dir("desk") + "/both": "desk both",
	} {
		c, err := history.FindCopy(t.Context(), path)
		if err == nil {
			c.Root.Close()
		}
		if err == nil && c.Name+" "+c.Path != want || err != nil && (want[0] == ' ' || !strings.HasPrefix(err.Error(), want)) {
			t.Errorf("%q: %+v, %v; want %q", path, c, err, want)
		}
	}
}

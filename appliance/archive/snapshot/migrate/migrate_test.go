package migrate

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/sweep"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/snapshot"
	"signalbox/appliance/archive/snapshot/retention"
)

func first(name string) File { return file(name, "the first version of "+name+"\n") }

func put(t *testing.T, name, text string) {
	testkit.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o644))
}

// moved are the names in the control directory that a migration changes.
var moved = []string{"trash", "history", "versions", "origins.json", "source-roots.json", "links.json", "migrated"}

func TestEveryTimeRestoresAsBefore(t *testing.T) {
	for name, c := range map[string]struct {
		rig        func(*testing.T) *rig
		references int
	}{
		"released":  {released, 4},
		"fixed":     {func(t *testing.T) *rig { return recorded(t, "fixed") }, 8},
		"unplugged": {func(t *testing.T) *rig { return recorded(t, "usb") }, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := c.rig(t)
			before, versions := r.listing(moved...), r.versions()
			if result := r.migrate(Facts{}); len(result.Unnamed) > 0 {
				t.Errorf("no sound versions: %q", result.Unnamed)
			}
			if after := r.listing(moved...); !slices.Equal(before, after) {
				t.Errorf("the plain copy has changed:\n%s\n%s", before, after)
			}
			testkit.NoError(t, os.Remove(r.control("trash"))) // so an earlier release has nothing to expire
			r.wantReferences(c.references)
			r.wantNamed(versions...)
			if damage := testkit.Must(r.reader().Verify(t.Context(), snapshot.Part{}, r.records())); len(damage.Files)+len(damage.Corrupt) > 0 {
				t.Errorf("%+v", damage)
			}
			if testkit.Must(Pending(r.backup().Root)) || r.migrate(Facts{}).Backups[0].Records > 0 {
				t.Error("it was migrated twice")
			}
			if linked := command(t, "find", r.control("history"), "-type", "f", "-links", "+1", "-name", "c[ae]m.txt", "-o", "-name", "*.csv"); linked != "" {
				t.Errorf("the history shares an inode with a renamed file: %s", linked)
			}
		})
	}
}

func TestTheNextRunSendsOnlyWhatHasChanged(t *testing.T) {
	r := released(t)
	r.migrate(Facts{})
	if result, sent := r.take(); len(sent)+len(result.SetAside) > 0 {
		t.Errorf("sent %q, set aside %q", sent, result.SetAside)
	}

	r = recorded(t, "fixed")
	r.migrate(Facts{})
	result, sent := r.take()
	if len(sent) != 12 || slices.ContainsFunc(sent, func(name string) bool { return !strings.HasPrefix(name, "ledger/") }) || len(result.SetAside) > 0 {
		t.Errorf("sent %q, set aside %q; want the held files sent", sent, result.SetAside)
	}
	r.wantReferences(8)
}

func TestExpiredVersionsAreNamedAsMissing(t *testing.T) {
	r := recorded(t, "fixed")
	r.migrate(Facts{})
	for i, want := range [][]string{{"cv.txt", "letters/ann.txt"}, nil} {
		var got []string
		s := r.asOf(r.times()[i])
		for _, p := range s.Unread {
			got = append(got, p.Path)
		}
		if !slices.Equal(got, want) || s.UnreadCount != len(want) {
			t.Errorf("snapshot %d lacks %q, want %q", s.Number, got, want)
		}
	}
}

func TestEachLimitKeepsItsMeaning(t *testing.T) {
	r := recorded(t, "fixed")
	r.migrate(Facts{})
	if done := r.expire(retention.Rule{Versions: time.Hour, Deleted: time.Hour}); len(done.Records) > 0 {
		t.Fatalf("records %v have expired during a hold", done.Records)
	}
	testkit.Must(r.backup().Approve(t.Context(), r.asOf(later).Number))

	last := []File{first("letters/ben.txt"), first("notes/old/e.txt")}
	wantGone := func(files ...File) {
		for _, f := range files {
			if r.version(f) != nil {
				t.Errorf("%s has not expired", f.Path)
			}
		}
	}
	r.expire(retention.Rule{Versions: time.Hour})
	r.wantNamed(last...)
	wantGone(first("trips/rome.txt"), first("letters/cem.txt"), first("trips/2026/oslo.txt"))
	r.expire(retention.Rule{Versions: time.Hour, Deleted: time.Hour})
	wantGone(last...)
	r.wantNamed(first("drafts/idea.txt"), first("todo.txt"), first("inbox/scans/form.txt")) // the release kept such folders for ever
	r.wantNamed(first("videos/sea.txt"), first("videos/snow.txt"))                          // only their origin says that they are evicted
}

func TestFactsOutlastRunsAndExpiry(t *testing.T) {
	r := released(t)
	testkit.NoError(t, os.Mkdir(r.dst+"/sorted", 0o755), os.Rename(r.dst+"/drafts/idea.txt", r.dst+"/sorted/idea.txt"))
	todo, ben, absent := file("todo.txt", "buy milk\n"), file("letters/ben.txt", "Dear ben\n"), file("gone.txt", "gone")
	jobs := slices.DeleteFunc(r.jobs(), func(id string) bool { return texts(t, r.control("trash/"+id))["cv.txt"] != "" })
	result := r.migrate(Facts{Held: []string{"letters"}, KnownJobs: jobs, Evictions: []Eviction{
		{ID: "a", Time: later, Files: []EvictedFile{{File: todo}, {File: file("drafts/idea.txt", "an idea\n")}, {File: absent}}},
		{ID: "b", Time: later, Files: []EvictedFile{{File: File{"elsewhere.txt", ben.Hash}}}}}})
	var ids []string
	newest := r.asOf(later)
	for _, e := range newest.Evictions {
		ids = append(ids, e.ID)
	}
	wantIDs := []string{"a", "b"}
	if !slices.Equal(ids, wantIDs) || len(result.Missing) > 0 || newest.Pinned != newest.Parent {
		t.Errorf("evictions %q, missing %v, pinned %d", ids, result.Missing, newest.Pinned)
	}
	if _, sent := r.take(); len(sent) > 0 {
		t.Errorf("sent %q", sent)
	}
	r.now = r.now.Add(2 * time.Hour)
	if done := r.expire(retention.Rule{Versions: time.Hour, Deleted: time.Hour}); done.Files == 0 {
		t.Error("nothing has expired")
	}
	r.wantNamed(todo, ben, file("sorted/idea.txt", "an idea\n"), file("cv.txt", "a first CV\n"), file("cv.txt", "a better CV\n"))
}

func TestEachRunReportsAnEvictedFileThatWasMissing(t *testing.T) {
	r := released(t)
	gone := file("letters/gone.txt", "gone")
	result := r.migrate(Facts{Evictions: []Eviction{{ID: "a", Time: later, Files: []EvictedFile{{gone, 4}}}}})
	scan := r.scan()
	damaged := testkit.Must(r.backup().Take(t.Context(), scan.State, scan, snapshot.TakeOptions{})).DamagedEvicted
	if !slices.Equal(result.Missing, []File{gone}) || len(damaged) != 1 || damaged[0].Path != gone.Path {
		t.Errorf("missing %v, damaged %v", result.Missing, damaged)
	}
	put(t, r.dst+"/found/again.txt", "gone")
	r.take()
}

func TestADoubtfulFolderKeepsEverything(t *testing.T) {
	r := released(t)
	r.migrate(Facts{DoubtfulFolders: []string{"letters"}})
	testkit.NoError(t, os.Remove(r.src+"/letters/fay.txt"))
	r.take()
	r.now = r.now.Add(2 * time.Hour)
	r.expire(retention.Rule{Versions: time.Hour, Deleted: time.Hour})
	r.wantNamed(file("letters/fay.txt", "Dear fay\n"), file("letters/ben.txt", "Dear ben\n"), file("letters/ann.txt", "Dear ann\n"))
	if shown := texts(t, r.dst); shown["letters/fay.txt"]+shown["letters/ben.txt"] != "" || r.version(file("cv.txt", "a first CV\n")) != nil {
		t.Errorf("the plain copy has %q, or another folder's version has not expired", shown)
	}
}

func TestRecordsThatDisagreeWithALogAreRefused(t *testing.T) {
	r := released(t)
	name := r.glob("versions/*/*16b1*.json")[0]
	put(t, name, strings.Replace(string(testkit.Must(os.ReadFile(name))), `"changes":[`, `"changes":[{"path":"ann.txt","kind":"added"},`, 1))
	testkit.NoError(t, os.Remove(filepath.Dir(name)+"/state"))
	if _, err := r.run(Facts{}); err == nil || !strings.Contains(err.Error(), "disagree about "+r.dst+"/letters/ann.txt") || len(r.records()) > 0 {
		t.Error(err)
	}
}

// The earlier release has replaced a file after a rollback, and added and replaced another.
func TestASecondUpgradeLosesNothing(t *testing.T) {
	r := released(t)
	r.migrate(Facts{})
	r.take()
	trash := r.control("trash/" + uuid.NewString())
	put(t, trash+"/letters/new.txt", "between")
	testkit.NoError(t, os.MkdirAll(trash+"/.archive-control/refresh", 0o700), os.Rename(r.dst+"/letters/fay.txt", trash+"/letters/fay.txt"))
	for _, dir := range []string{r.src, r.dst} {
		put(t, dir+"/letters/fay.txt", "edited")
	}
	if !testkit.Must(Pending(r.backup().Root)) || r.migrate(Facts{}).Backups[0].Records != 1 {
		t.Fatal("it was not migrated again")
	}
	r.take()
	r.wantNamed(file("letters/new.txt", "between"), file("letters/fay.txt", "Dear fay\n"), file("letters/fay.txt", "edited"))
	r.wantReferences(4)
}

func TestWhatOtherProgramsWroteIsNoVersion(t *testing.T) {
	r := released(t)
	put(t, r.dst+"/letters/fay.txt", "garbled")
	put(t, r.dst+"/letters/thumbs/1.db", "added")
	put(t, r.dst+"/readme.txt", "added")
	put(t, r.glob("trash/*/letters/ben.txt")[0], "rotten")
	testkit.NoError(t, os.Remove(r.dst+"/letters/gus.txt"), os.Chmod(r.dst+"/taxes/2025/return.txt", 0o666))
	result := r.migrate(Facts{})
	if len(result.Unnamed) != 1 || string(testkit.Must(os.ReadFile(filepath.Join(r.dst, result.Unnamed[0])))) != "rotten" {
		t.Errorf("unnamed are %q", result.Unnamed)
	}
	at := r.times()[0]
	want := []string{">f+++++++++ letters/ben.txt", ">f+++++++++ letters/fay.txt", ">f+++++++++ letters/gus.txt"}
	if got := r.differences(at); len(got) != 6 || !slices.Equal(got[:3], want) || r.asOf(at).UnreadCount != 3 {
		t.Errorf("rsync finds %q, and the snapshot lacks %v", got, r.asOf(at).Unread)
	}
	if result, sent := r.take(); !slices.Equal(sent, []string{"letters/fay.txt", "letters/gus.txt"}) || !slices.Equal(result.SetAside, sent[:1]) {
		t.Errorf("sent %q, set aside %q", sent, result.SetAside)
	}
}

func TestEarlierFormatsKeepEveryVersion(t *testing.T) {
	for name, age := range map[string]func(*rig){
		"no logs": func(r *rig) {
			testkit.NoError(r.t, os.RemoveAll(r.control("versions")), os.Remove(r.control("origins.json")), os.Remove(r.control("source-roots.json")))
		},
		"logs without directories": func(r *rig) {
			for _, name := range r.glob("versions/*/*.json") {
				text, _, _ := strings.Cut(string(testkit.Must(os.ReadFile(name))), `,"complete"`)
				put(r.t, name, text+"}")
			}
		},
		"a removed copy": func(r *rig) { testkit.NoError(r.t, os.RemoveAll(r.dst+"/notes")) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := recorded(t, "fixed")
			age(r)
			versions := r.versions()
			r.migrate(Facts{})
			r.wantNamed(versions...)
			at := r.times()[2]
			s := r.asOf(at)
			got, want := texts(t, r.extract(s.Tree, s.Attrs)), texts(t, filepath.Join(r.references, at.Format(time.RFC3339)))
			for _, name := range []string{"cv.txt", "letters/ann.txt", "letters/cem.txt", "photos/dog.txt"} {
				if got[name] != want[name] || got[name] == "" {
					t.Errorf("%s has %q, want %q", name, got[name], want[name])
				}
			}
		})
	}
}

func TestDamageChangesNothingAndTheRestRestores(t *testing.T) {
	for _, c := range []struct{ pattern, old, new string }{
		{"versions/*/*16b1*.json", `true}`, `tr`},
		{"versions/*/*16b1*.json", `"replaced"`, `"replacee"`},
		{"versions/*/*16b1*.json", `-16b1-`, `-16b2-`},
		{"versions/*/*16b1*.json", `ann.txt`, `../ann.txt`},
		{"origins.json", `"since":"2027`, `"since":"x027`},
	} {
		r := released(t)
		name := r.glob(c.pattern)[0]
		put(t, name, strings.Replace(string(testkit.Must(os.ReadFile(name))), c.old, c.new, 1))
		before := r.listing()
		if _, err := r.run(Facts{}); err == nil || !strings.Contains(err.Error(), name+" is damaged") {
			t.Errorf("%s: %v", c.new, err)
		}
		if !slices.Equal(before, r.listing()) || len(r.records()) > 0 {
			t.Errorf("%s: the destination has changed", c.new)
		}
		r.name = salvagePrefix + "backup"
		r.wantNamed(r.versions()...)
		testkit.NoError(t, os.Remove(name))
		if r.migrate(Facts{}); len(r.records()) > 0 {
			t.Errorf("%s: what was salvaged has outlasted the migration", c.new)
		}
	}
}

func TestOnlyUnreadableFilesOfTheBackupStopIt(t *testing.T) {
	for name, stops := range map[string]bool{"ben.txt": true, "fay.txt": true, "todo.txt": true, "thumbs.db": false, "lost+found": false} {
		r := released(t)
		put(t, r.dst+"/letters/thumbs.db", "added")
		put(t, r.dst+"/lost+found", "added")
		_, err := r.run(Facts{}, func(op beneath.Op, at string) error {
			if op == beneath.OpOpen && filepath.Base(at) == name {
				return syscall.EACCES
			}
			return nil
		})
		if (err != nil) != stops || (len(r.records()) == 0) != stops || stops && !strings.Contains(err.Error(), name+" cannot be read") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestACopyWithoutAnyRecordIsOneSnapshot(t *testing.T) {
	needs.Linux(t)
	r := &rig{t: t, src: t.TempDir(), dst: t.TempDir(), now: later}
	for _, name := range []string{r.src + "/docs/a", r.dst + "/docs/a", r.dst + "/torrent/b"} {
		put(t, name, filepath.Base(name))
	}
	if result := r.migrate(Facts{Foreign: []string{"torrent"}}); result.Backups[0].Records != 1 || r.asOf(later).Files != 1 {
		t.Errorf("%+v", r.records())
	}
	if _, sent := r.take(); len(sent) > 0 || texts(t, r.dst)["torrent/b"] != "b" {
		t.Errorf("sent %q, and the copy has %q", sent, texts(t, r.dst))
	}
}

// killAt fails every call from the nth write on.
func killAt(n int) beneath.Hook {
	reads := []beneath.Op{beneath.OpResolve, beneath.OpOpen, beneath.OpReadDir, beneath.OpStat, beneath.OpReadlink, beneath.OpGetXattr,
		beneath.OpStatfs, beneath.OpRead, beneath.OpSeek, beneath.OpClose, beneath.OpVerify}
	return func(op beneath.Op, _ string) error {
		if !slices.Contains(reads, op) {
			n--
		}
		if n <= 0 {
			return syscall.ENODEV
		}
		return nil
	}
}

func TestAKillAtEachWrite(t *testing.T) {
	whole := released(t)
	whole.migrate(Facts{})
	want := string(testkit.Must(json.Marshal(whole.records())))
	for n, killed := 1, true; killed; n += sweep.Length(23, 1) {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			killed = false
			r := released(t)
			before := r.listing()
			_, err := r.run(Facts{}, killAt(n))
			switch got := string(testkit.Must(json.Marshal(r.records()))); {
			case got == "null" && slices.Equal(before, r.listing()):
			case got != want:
				t.Fatalf("%v leaves neither state: %s", err, got)
			}
			r.migrate(Facts{})
			if got := string(testkit.Must(json.Marshal(r.records()))); got != want {
				t.Fatalf("after %v the records are %s", err, got)
			}
			testkit.NoError(t, os.Remove(r.control("trash")))
			if !slices.Equal(r.history(), whole.history()) {
				t.Fatalf("after %v the history is %q", err, r.glob("history/*/*"))
			}
			killed = err != nil
		})
	}
}

// Each log adds one file to a directory of many pages.
func TestALongHistoryOfALargeDirectory(t *testing.T) {
	needs.Linux(t)
	needs.WholeSuite(t)
	const files, logs = 4000, 200
	r := &rig{t: t, dst: t.TempDir(), now: later}
	r.src = r.dst
	for i := range files {
		put(t, fmt.Sprintf("%s/mail/%d", r.dst, i), fmt.Sprint(i))
	}
	at := func(i int) time.Time { return later.Add(time.Duration(i-logs) * time.Hour) }
	for i := range logs {
		l := log{Job: uuid.NewString(), At: at(i), Folder: "mail", Complete: true, Changes: []change{{Path: fmt.Sprint(i * 20), Kind: added}}}
		put(t, r.control("versions/"+logDirOf("mail")+"/"+l.At.Format("20060102T150405.000000Z-")+l.Job+".json"), string(testkit.Must(json.Marshal(l))))
	}
	r.migrate(Facts{})
	if newest := r.asOf(later); newest.Tree != r.scan().Tree || newest.Files != files {
		t.Errorf("the newest snapshot has %d files, or another tree than a scan", newest.Files)
	}
	if pages := len(r.glob("backup/trees/*/*")); pages > 8*logs {
		t.Errorf("%d logs have made %d pages", logs, pages)
	}
	half := r.asOf(at(logs / 2))
	for i := logs/2 + 1; i < logs; i++ {
		testkit.NoError(t, os.Remove(fmt.Sprintf("%s/mail/%d", r.dst, i*20)))
	}
	mail := testkit.Must(r.reader().Lookup(t.Context(), half.Tree, "mail"))
	var names []string
	testkit.NoError(t, r.reader().Diff(t.Context(), snapshot.Hash{}, mail.Hash, func(c snapshot.Change) error {
		names = append(names, c.Path)
		return nil
	}))
	if !slices.Equal(names, slices.Sorted(maps.Keys(texts(t, r.dst+"/mail")))) {
		t.Errorf("snapshot %d has other names than the directory had", half.Number)
	}
}

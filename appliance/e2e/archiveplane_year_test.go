package e2e

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/sweep"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/api/shape"
)

// year lives through the weeks of a policy that keeps two copies of two roots. Its model is what rsync has copied of them at the end of
// each week. Paths begin with their root.
type year struct {
	folderRig
	rand    *rand.Rand
	serial  int
	folders []string // now
	loose   []string // the files, links and empty directories that may be deleted from the top of a root
	weeks   []week
}

type week struct {
	end   time.Time
	roots map[string]string // where each is kept as it was
	// repository is the folder of docs that has one.
	repository string
}

var (
	yearRoots     = []string{"pics", "docs"}
	withoutLitter = []string{"--exclude=@eaDir", "--exclude=.DS_Store"}
)

// TestAYearOfPhotos takes its seed from SIGNALBOX_SEED. Only its long form lasts a year, and restores both roots of each week.
func TestAYearOfPhotos(t *testing.T) {
	seed := uint64(1)
	if text := os.Getenv("SIGNALBOX_SEED"); text != "" {
		_, err := fmt.Sscan(text, &seed)
		must(t, err)
	}
	y := &year{folderRig: newTwinRootRig(t), rand: rand.New(rand.NewPCG(seed, 0)), folders: []string{"pics/photos", "pics/music", "docs/papers"}}
	y.begin()
	events := []func(){y.ordinaryDay, y.dayAtTheTop, y.ordinaryDay, y.commit, y.dayAtTheTop, y.renameFolder, y.restartDaemon, y.restartServer, y.ransomware}
	for n := range sweep.Length(11, 52) {
		if n < len(events) {
			if n == weekOfEmptying {
				y.emptyFolder()
			}
			events[n]()
		} else {
			events[y.rand.IntN(len(events)-1)]()
		}
		y.endWeek()
		y.later(7*24*time.Hour + time.Hour)
	}
	y.Do("POST", keepPolicy+"/disable", map[string]any{}, 200, nil)
	for n, w := range y.weeks {
		for i, root := range yearRoots {
			if sweep.IsLong() || n%len(yearRoots) == i {
				t.Logf("restoring week %d of %s", n, root)
				y.comesBack(root, w)
			}
		}
	}
	t.Logf("seed %d: %d weeks restored", seed, len(y.weeks))
}

func (y *year) begin() {
	for _, folder := range y.folders {
		for i := range 30 {
			name := fmt.Sprintf("%s/old/%02d.jpg", folder, i)
			y.put(y.from, name, "the picture "+name)
			if folder == "pics/music" && i < 20 { // as rsync left it
				y.put(y.to, name, "the picture "+name)
			}
		}
	}
	y.from.shell(y.t, `cd ../docs; echo milk > todo.txt; ln -s papers latest; mkdir inbox; git init -q --template= papers/app`)
	y.put(y.from, "pics/scans/new/1.jpg", "a scan")
	y.commit()
	y.keeps(func(rule *shape.PolicyRule) {
		refreshing(rule)
		rule.Thinning = "off" // the first two weeks end on one day
	})
	y.endWeek()
}

func (y *year) comesBack(root string, w week) {
	into := y.at(path.Join(root, y.restore(shape.NewRestore{Path: y.at(root), AsOf: shape.At(w.end), Beside: true})))
	sameRoot(y.t, into, w.roots[root], withoutLitter...)
	if root == "docs" {
		y.from.shell(y.t, fmt.Sprintf("git -C %q fsck --full --strict", path.Join(into, w.repository, "app")))
	}
	must(y.t, os.RemoveAll(into))
}

func (y *year) at(name string) string { return y.from.Path(name, "") }

func (y *year) put(h *holder, name, text string) {
	root, below, _ := strings.Cut(name, "/")
	h.Put(root, below, []byte(text))
}

// files leaves out litter and the repository.
func (y *year) files(folder string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(listing(y.t, y.at(folder)))), func(name string) bool {
		return strings.HasSuffix(name, ".DS_Store") || strings.HasPrefix(name, "app/")
	})
}

func (y *year) anyFolder() string { return y.folders[y.rand.IntN(len(y.folders))] }

func (y *year) anyFile() string {
	folder := y.anyFolder()
	names := y.files(folder)
	return folder + "/" + names[y.rand.IntN(len(names))]
}

func (y *year) newName() string {
	y.serial++
	return fmt.Sprintf("%s/%d/é %d.jpg", y.anyFolder(), y.rand.IntN(4), y.serial)
}

func (y *year) rewrite(name string) {
	y.serial++
	y.put(y.from, name, fmt.Sprint("version ", y.serial, strings.Repeat(".", y.serial)))
}

func (y *year) edit() { y.rewrite(y.anyFile()) }

func (y *year) chmod(name string, least os.FileMode) {
	must(y.t, os.Chmod(y.at(name), least|os.FileMode(y.rand.IntN(0o100))))
}

func (y *year) move(from, to string) {
	must(y.t, os.MkdirAll(path.Dir(y.at(to)), 0o755))
	must(y.t, os.Rename(y.at(from), y.at(to)))
}

func (y *year) ordinaryDay() {
	changes := []func(){
		y.edit,
		func() { y.rewrite(y.newName()) },
		func() { must(y.t, os.Remove(y.at(y.anyFile()))) },
		func() { y.move(y.anyFile(), y.newName()) },
		func() { y.put(y.from, path.Dir(y.anyFile())+"/.DS_Store", fmt.Sprint(y.rand.Int())) },
		y.thumbnail,
		func() { y.chmod(y.anyFile(), 0o600) },
		func() { y.chmod(path.Dir(y.anyFile()), 0o700) },
		func() { must(y.t, os.Chtimes(y.at(y.anyFile()), time.Time{}, time.Unix(y.rand.Int64N(1e9)+1e9/2, 0))) },
		y.emptyDirectory,
		y.hardLink,
	}
	y.atOnce(func() {
		for range 5 {
			changes[y.rand.IntN(len(changes))]()
		}
	})
}

// thumbnail leaves the time of the folder.
func (y *year) thumbnail() {
	folder := y.to.Path(y.folders[0], "")
	was, err := os.Stat(folder)
	must(y.t, err)
	y.put(y.to, y.folders[0]+"/@eaDir/thumb.jpg", fmt.Sprint(y.rand.Int()))
	must(y.t, os.Chtimes(folder, time.Time{}, was.ModTime()))
}

// emptyDirectory makes one, or removes it again.
func (y *year) emptyDirectory() {
	if name := y.at(y.anyFolder() + "/empty"); os.Remove(name) != nil {
		must(y.t, os.Mkdir(name, 0o750))
	}
}

func (y *year) hardLink() {
	y.serial++
	name := y.at(y.anyFile())
	must(y.t, os.Link(name, fmt.Sprint(path.Dir(name), "/link ", y.serial)))
}

// dayAtTheTop changes what lies loose in a root, and adds or deletes one such entry.
func (y *year) dayAtTheTop() {
	changes := []func(){
		func() { y.rewrite("docs/todo.txt") },
		func() { y.chmod("docs/todo.txt", 0o600) },
		func() { y.chmod("docs/inbox", 0o700) },
		func() { y.from.shell(y.t, fmt.Sprintf("ln -sfn papers/%d ../docs/latest", y.serial)) },
	}
	kinds := []func(string){
		y.rewrite,
		func(name string) { must(y.t, os.Symlink("/nowhere", y.at(name))) },
		func(name string) { must(y.t, os.MkdirAll(y.at(name+"/new"), 0o750)) },
	}
	y.serial++
	y.atOnce(func() {
		changes[y.rand.IntN(len(changes))]()
		must(y.t, os.Chmod(y.from.Path(yearRoots[y.serial%len(yearRoots)], ""), 0o700|os.FileMode(y.serial%0o100)))
		if len(y.loose) > 0 && y.rand.IntN(len(y.loose)+1) > 0 {
			must(y.t, os.RemoveAll(y.at(y.loose[0])))
			y.loose = y.loose[1:]
			return
		}
		name := fmt.Sprint(yearRoots[y.rand.IntN(len(yearRoots))], "/loose ", y.serial)
		kinds[y.rand.IntN(len(kinds))](name)
		y.loose = append(y.loose, name)
	})
}

// commit packs the repository now and then, which removes most of its files.
func (y *year) commit() {
	y.serial++
	script := fmt.Sprintf("cd %q; echo %d >> main.c; git add .; git commit -qm more", y.at(y.folders[2]+"/app"), y.serial)
	if y.rand.IntN(2) == 0 {
		script += "; git gc -q"
	}
	y.atOnce(func() { y.from.shell(y.t, script) })
}

// weekOfEmptying leaves weeks of pics to restore from before and after it.
const weekOfEmptying = 2

// emptyFolder leaves only a directory and litter in one.
func (y *year) emptyFolder() {
	y.atOnce(func() {
		must(y.t, os.Remove(y.at("pics/scans/new/1.jpg")))
		y.put(y.from, "pics/scans/.DS_Store", "litter")
	})
}

func (y *year) renameFolder() {
	y.serial++
	i := y.rand.IntN(len(y.folders))
	root, _ := path.Split(y.folders[i])
	name := fmt.Sprint("album ", y.serial)
	y.atOnce(func() {
		y.move(y.folders[i], root+name)
		y.folders[i] = root + name
		y.edit()
	})
}

func (y *year) restartDaemon() {
	y.edit()
	y.holders[y.rand.IntN(2)].Restart()
}

func (y *year) restartServer() {
	y.ordinaryDay()
	y.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
	y.restartWith(func() {})
	y.later(2 * time.Hour)
}

// ransomware overwrites a folder, which the copy must not follow, and the user restores it.
func (y *year) ransomware() {
	y.quiet()
	folder := y.folders[0]
	had := original(y.t, y.at(folder))
	y.atOnce(func() {
		for _, name := range y.files(folder) {
			y.put(y.from, folder+"/"+name, "encrypted")
		}
	})
	y.Eventually("the hold", func() bool {
		var plan shape.PolicyPlan
		y.Do("POST", keepPolicy+"/dry-run", nil, 200, &plan)
		return len(plan.Items[0].Held) > 0
	})
	y.restore(shape.NewRestore{Path: y.at(folder), AsOf: shape.At(y.weeks[len(y.weeks)-1].end)})
	sameTree(y.t, y.at(folder), had, withoutLitter...)
}

// dropOrphanedThumbnails removes what only the NAS's own files keep in the copy: the old directory of a renamed folder.
func (y *year) dropOrphanedThumbnails(root string) {
	for _, thumbnails := range testkit.Must(filepath.Glob(y.to.Path(root, "*/@eaDir"))) {
		if dir := path.Dir(thumbnails); !slices.Contains(y.folders, path.Join(root, path.Base(dir))) {
			must(y.t, os.RemoveAll(thumbnails))
			must(y.t, os.Remove(dir))
		}
	}
}

// endWeek waits until everything is met and safe without a command.
func (y *year) endWeek() {
	y.t.Helper()
	y.online(y.nas)
	y.online(y.vault)
	y.awaitMet(keepPolicy, len(yearRoots))
	w := week{end: y.clock.Now(), roots: map[string]string{}, repository: path.Base(y.folders[2])}
	for _, root := range yearRoots {
		w.roots[root] = originalRoot(y.t, y.at(root))
		y.dropOrphanedThumbnails(root)
		sameEntries(y.t, y.to.Path(root, ""), w.roots[root], withoutLitter...)
	}
	y.weeks = append(y.weeks, w)
}

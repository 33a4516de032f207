package e2e

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// program is a text file of about 400 bytes.
func program(name, indent string) string {
	return "// " + name + "\n" + strings.Repeat(indent+"total = add(total, 1);\n", 16)
}

func (r folderRig) writePrograms(indent string, names ...string) {
	for _, name := range names {
		r.from.put(name, program(name, indent))
		// The kernel's coarse clock would give neighbours one time, and a removed file would then seem to have moved and rotted.
		must(r.t, os.Chtimes(r.from.at(name), time.Time{}, time.Now()))
	}
}

// garble overwrites files with random bytes, as ransomware does.
func (r folderRig) garble(names ...string) {
	for _, name := range names {
		noise := make([]byte, 432)
		_, _ = rand.NewChaCha8(sha256.Sum256([]byte(name))).Read(noise) // never fails
		r.from.put(name, string(noise))
	}
}

// numberedFiles have no extension, so only their bytes tell what they are.
func numberedFiles(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint(prefix, i))
	}
	return names
}

func TestAFewGarbledFilesAcrossARootAreHeld(t *testing.T) {
	r := newSharedFolderRig(t)
	for _, prefix := range []string{"letters/", "taxes/", "work/"} {
		r.writePrograms("\t", numberedFiles(prefix, 24)...)
	}
	r.writePrograms("\t", "todo")
	r.keeps(refreshing)
	r.allMet(4)

	r.whileStopped(func() { r.garble("letters/0") })
	r.Eventually("one such file to be copied", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM archive_batch_items WHERE request -> 'refresh' IS NOT NULL AND ended_at IS NOT NULL`) == 1
	})
	r.allMet(4)
	r.whileStopped(func() {
		r.garble("taxes/0", "todo")
		r.writePrograms("  ", "work/0")
	})
	r.copyGets("work/0", program("work/0", "  "))
	const why = "3 files of root from-content no longer look like what they were"
	r.plans(why, why, "letters unmet: its copy was refreshed before it was known that "+why, "work met")
	r.has(r.to, "taxes/0", program("taxes/0", "\t"))
	r.has(r.to, "todo", program("todo", "\t"))
	r.approveTheHold()
	r.allMet(4)
}

func TestAQuarterOfFiveSmallFoldersIsHeld(t *testing.T) {
	for name, suffix := range map[string]string{"in place": "", "under new names": ".locked"} {
		t.Run(name, func(t *testing.T) {
			r := newSharedFolderRig(t)
			folders := numberedFiles("papers", 5)
			for _, dir := range folders {
				r.writePrograms("\t", numberedFiles(dir+"/", 8)...)
			}
			r.keeps(refreshing)
			r.allMet(5)
			r.whileStopped(func() {
				for _, dir := range folders {
					for _, name := range numberedFiles(dir+"/", 2) {
						must(t, os.Remove(r.from.at(name)))
						r.garble(name + suffix)
					}
				}
			})
			r.plans(slices.Repeat([]string{"10 files of root from-content no longer look like what they were"}, 5)...)
			for _, dir := range folders {
				r.has(r.to, dir+"/0", program(dir+"/0", "\t"))
			}
			r.approveTheHold()
			r.allMet(5)
		})
	}
}

func TestThreeOfTwelveLooseFilesAreHeld(t *testing.T) {
	r := newSharedFolderRig(t)
	r.writePrograms("\t", numberedFiles("loose", 12)...)
	r.keeps(refreshing)
	r.allMet(12)
	r.whileStopped(func() { r.garble(numberedFiles("loose", 3)...) })
	r.plansHeld(3, "3 files of root from-content no longer look like what they were", 9)
	r.has(r.to, "loose0", program("loose0", "\t"))
}

func TestSavingAndAppendingNeedNoApproval(t *testing.T) {
	r := newSharedFolderRig(t)
	saved, logs := numberedFiles("thesis/", 5), numberedFiles("notes/", 65)
	r.writePrograms("\t", slices.Concat(saved, logs)...)
	r.keeps(refreshing)
	r.allMet(2)
	r.whileStopped(func() {
		r.writePrograms("  ", saved...)
		for _, name := range logs[:30] {
			r.from.put(name, program(name, "\t")+"// checked\n")
		}
	})
	r.copyGets("thesis/4", program("thesis/4", "  "))
	r.copyGets("notes/29", program("notes/29", "\t")+"// checked\n")
	r.allMet(2)
}

func TestThreeLockedFilesOfALargeFolderAreHeld(t *testing.T) {
	r := newSharedFolderRig(t)
	r.writePrograms("\t", numberedFiles("papers/", 24)...)
	r.keeps(refreshing)
	r.allMet(1)
	r.whileStopped(func() {
		for _, name := range numberedFiles("papers/", 3) {
			must(t, os.Remove(r.from.at(name)))
			r.garble(name + ".locked")
		}
	})
	r.plansHeld(1, `3 files no longer look like what they were, such as "papers/0.locked"`, 0)
}

func TestAFormatterPassesWhereRansomwareIsHeld(t *testing.T) {
	r := newSharedFolderRig(t)
	formatted := append(numberedFiles("project/", 24), numberedFiles("loose", 4)...)
	r.writePrograms("\t", formatted...)
	r.writePrograms("\t", numberedFiles("papers/", 24)...)
	r.keeps(refreshing)
	r.allMet(6)
	r.whileStopped(func() {
		r.writePrograms("    ", formatted...)
		r.garble(numberedFiles("papers/", 6)...)
	})
	r.plansHeld(1, `6 files no longer look like what they were, such as "papers/0"`, 5)
	r.has(r.to, "project/23", program("project/23", "    "))
	r.has(r.to, "loose3", program("loose3", "    "))
	r.has(r.to, "papers/0", program("papers/0", "\t"))
	r.approveAll()
	r.allMet(6)
}

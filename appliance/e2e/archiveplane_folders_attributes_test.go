package e2e

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"testing"

	"signalbox/transport/api/shape"
)

// shell runs a script in the content root.
func (h *holder) shell(t *testing.T, script string) {
	t.Helper()
	c := exec.Command("sh", "-ec", script)
	c.Dir = h.at("")
	c.Env = []string{"PATH=" + os.Getenv("PATH"), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_NOSYSTEM=1",
		"GIT_AUTHOR_NAME=t", "GIT_AUTHOR_EMAIL=t@example.com", "GIT_COMMITTER_NAME=t", "GIT_COMMITTER_EMAIL=t@example.com"}
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
}

func rsync(t *testing.T, args ...string) string {
	t.Helper()
	if _, err := exec.LookPath("rsync"); err != nil && os.Getenv("CI") == "" {
		t.Skip("needs rsync")
	}
	out, err := exec.Command("rsync", args...).CombinedOutput()
	if err != nil {
		t.Fatalf("rsync %q: %v: %s", args, err, out)
	}
	return string(out)
}

// original keeps a directory as it is now.
func original(t *testing.T, dir string) string {
	t.Helper()
	kept := filepath.Join(t.TempDir(), "original")
	rsync(t, "-aH", "--modify-window=-1", dir+"/", kept)
	return kept
}

// sameTree asks rsync in both directions, because it reports only the hard links that are missing.
func sameTree(t *testing.T, got, want string, flags ...string) {
	t.Helper()
	for _, ends := range [][]string{{want + "/", got}, {got + "/", want}} {
		if out := rsync(t, slices.Concat([]string{"-aHnci", "--delete", "--modify-window=-1"}, flags, ends)...); out != "" {
			t.Errorf("rsync from %s to %s would change:\n%s", ends[0], ends[1], out)
			return
		}
	}
}

// workFolder has a repository, a Maildir and hard links.
func (r folderRig) workFolder() {
	r.from.fill("work/pictures", 20)
	r.from.shell(r.t, `cd work; mkdir -p mail/cur mail/new mail/tmp private empty; echo m > mail/cur/1; echo p > private/p
		echo a > one; ln one two; ln mail/cur/1 mail/cur/2; ln mail/cur/1 saved; ln -s one link
		git init -q --template= app; cd app; echo a > a; git add a; git commit -qm one; git gc -q; cd ..
		chmod 2775 app; chmod 750 private; [ "$(id -u)" != 0 ] || chown -R 1234:2345 app mail
		touch -d 2020-02-02 . app mail mail/new private`)
}

func withoutLimit(rule *shape.PolicyRule) { rule.Refresh, rule.RefreshLimitPercent = true, 100 }

func TestAVersionKeepsDirectoriesAndHardLinks(t *testing.T) {
	r := newSharedFolderRig(t)
	r.workFolder()
	r.keeps(withoutLimit)
	r.plans("work met")
	first, had := shape.At(r.clock.Now()), original(t, r.from.at("work"))
	r.whileStopped(func() {
		r.from.shell(t, `cd work; rm -r app mail; mkdir -p later/empty; chmod 700 . private; chmod 600 private/p; touch pictures/00.jpg
			mv pictures/01.jpg pictures/renamed.jpg; cp -p two apart; mv apart two; chmod 604 one`)
	})
	r.plans("work met")
	r.Do("POST", keepPolicy+"/disable", map[string]any{}, 200, nil)

	into := r.restore(shape.NewRestore{Path: "work", AsOf: first, Beside: true})
	sameTree(t, r.from.at(path.Join(into, "work")), had)

	r.from.shell(t, `chmod 710 work`)
	r.restore(shape.NewRestore{Path: "work/app"})
	sameTree(t, r.from.at("work/app"), had+"/app")
	r.from.shell(t, `test ! -e work/mail; test "$(stat -c %a work)" = 710; chown -R "$(id -u)" work/app; git -C work/app fsck --strict`)

	r.restore(shape.NewRestore{Path: "work", AsOf: first, Delete: true})
	sameTree(t, r.from.at("work"), had)
}

// transfers counts the jobs so far, and the bytes that they have sent.
func (r folderRig) transfers() (jobs, bytes int) {
	r.rest()
	return r.Count(`SELECT count(*) FROM archive_jobs`), r.Count(`SELECT sum(summary ->> 'transfer_bytes') FROM archive_previews WHERE job_no IS NOT NULL`)
}

// follows checks the copy as soon as the policy says that it is met.
func (r folderRig) follows(folder string) {
	r.t.Helper()
	r.plans(folder + " met")
	sameTree(r.t, r.to.at(folder), r.from.at(folder))
}

func TestAttributesAloneAreCopiedAndVersioned(t *testing.T) {
	r := newSharedFolderRig(t)
	r.workFolder()
	r.keeps(refreshing)
	r.follows("work")
	_, sent := r.transfers()
	var times []shape.Timestamp
	var originals []string
	for _, change := range []string{
		`chmod -R go= .; touch -d 2021-01-01 pictures/*; [ "$(id -u)" != 0 ] || chown 77:88 one private`,
		`mkdir -p new/deep; rmdir empty mail/tmp; touch -h -d 2019-01-01 link`,
	} {
		times, originals = append(times, shape.At(r.clock.Now())), append(originals, original(t, r.from.at("work")))
		r.whileStopped(func() { r.from.shell(t, "cd work; "+change) })
		r.follows("work")
	}
	if _, now := r.transfers(); now != sent {
		t.Errorf("%d bytes were sent again", now-sent)
	}
	times, originals = append(times, shape.At(r.clock.Now())), append(originals, original(t, r.from.at("work")))
	r.whileStopped(func() { r.from.shell(t, `cd work; cp -p two apart; mv apart two; cp -p one twin; ln -f twin two`) })
	r.follows("work")
	r.quiet()

	r.Do("POST", keepPolicy+"/disable", map[string]any{}, 200, nil)
	for i, at := range times {
		into := r.restore(shape.NewRestore{Path: "work", AsOf: at, Beside: true})
		sameTree(t, r.from.at(path.Join(into, "work")), originals[i])
		must(t, os.RemoveAll(r.from.at(into)))
	}
}

func TestACopyThatCannotFollowIsRefreshedOnce(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("photos/old", 5)
	r.from.shell(t, `mkdir photos/empty`)
	r.keeps(refreshing)
	r.follows("photos")
	r.to.shell(t, `mkdir photos/empty/theirs`) // keeps the directory above it
	r.whileStopped(func() { r.from.shell(t, `rmdir photos/empty`) })
	r.plans("photos met")
	r.to.shell(t, `chmod 640 photos/old/00.jpg`)
	r.plans("photos met")
	if jobs, _ := r.transfers(); jobs != 2 {
		t.Errorf("%d jobs, want the first copy and one refresh", jobs)
	}
	r.to.shell(t, `test -d photos/empty/theirs`)
	r.quiet()
}

package e2e

import (
	"os"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/transport/api/shape"
)

func (r *safeRig) repairPreview(c shape.Content, h *holder) (p archivePreview) {
	r.t.Helper()
	r.Do("POST", "/copies/"+c.Key+"/mend", map[string]any{"daemon": h.ID}, 202, &p)
	r.Eventually("the preview", func() bool {
		_, body := r.Admin("GET", "/job-previews/"+p.ID+"?wait=30", nil)
		decodeInto(r.t, body, &p)
		return p.State != "running"
	})
	return p
}

// flip corrupts one byte of a file and keeps its mtime.
func (r *safeRig) flip(h *holder, name string, offset int) (corrupt []byte) {
	file := h.Path("content", name)
	was, err := os.Stat(file)
	must(r.t, err)
	data, err := os.ReadFile(file)
	must(r.t, err)
	data[offset] ^= 1
	must(r.t, os.WriteFile(file, data, 0o644))
	must(r.t, os.Chtimes(file, was.ModTime(), was.ModTime()))
	return data
}

func TestCorruptCopiesRepairEachOther(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	for _, c := range []struct {
		name   string
		kind   holding
		offset int // in the source's b/extra
	}{{"apart", inClients, 30_000}, {"in a piece that both files share", inClients, 70_000}, {"with a directory", toADirectory, 30_000}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			r := newSafeRig(t, c.kind)
			r.between(r.to, r.from)
			r.flip(r.from, "pack/b/extra", c.offset)
			r.flip(r.to, "pack/c", 29_000)
			r.scrubFindsRot(r.from)
			content := r.scrubFindsRot(r.to)
			order := []*holder{r.from, r.to}
			if c.offset == 70_000 { // the source has no digests, so it suspects c too, and has to wait for a sound one
				r.refused(r.repairPreview(content, r.from), "integrity_failure", "pack/c", "at daemon to; repair that copy first")
				slices.Reverse(order)
			}
			for _, h := range order {
				r.await(r.startJob(r.repairPreview(content, h)).ID, "completed")
				r.rest()
				r.intact(h, r.pack)
			}
			r.copiesNow(r.from.machine, r.to.machine)
			r.content("pack", "safe", func(c shape.Content) bool { return c.Verdict == "safe" })
			r.Do("POST", "/copies/"+content.Key+"/scrub", map[string]any{}, 202, nil)
			r.content("pack", "still safe by the recorded digests", func(c shape.Content) bool {
				return c.Verdict == "safe" && !slices.ContainsFunc(c.Copies, func(x shape.Copy) bool { return x.Scrub.Running })
			})
		})
	}
}

func TestRepairTakesNoCorruptFile(t *testing.T) {
	t.Parallel()
	r := newSafeRig(t, inClients)
	r.between(r.to, r.from)
	r.flip(r.from, "pack/c", 28_000)
	was := r.flip(r.to, "pack/c", 29_000)
	r.scrubFindsRot(r.from)
	content := r.scrubFindsRot(r.to)
	r.refused(r.repairPreview(content, r.from), "integrity_failure", "pack/c")
	r.await(r.startJob(r.repairPreview(content, r.to)).ID, "failed")
	r.hasBytes(r.to.Path("content", "pack/c"), was)
}

func TestRepairFindsMoreCorruptionInTheCopy(t *testing.T) {
	t.Parallel()
	r := newSafeRig(t, inClients)
	was := r.flip(r.to, "pack/c", 29_000)
	content := r.scrubFindsRot(r.to)
	r.flip(r.to, "pack/b/extra", 30_000)
	r.await(r.startJob(r.repairPreview(content, r.to)).ID, "failed")
	r.rest()
	r.hasBytes(r.to.Path("content", "pack/c"), was)
	r.content("pack", "a queued scrub", func(c shape.Content) bool {
		return slices.ContainsFunc(c.Copies, func(x shape.Copy) bool { return x.Daemon == r.to.Name && x.Scrub.Running })
	})
	r.Do("POST", "/copies/"+content.Key+"/scrub", map[string]any{"daemon": r.to.ID}, 202, nil)
	r.content("pack", "two corrupt files", func(c shape.Content) bool { return strings.HasSuffix(c.Reason, "and 1 more are corrupt at to") })
}

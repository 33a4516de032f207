package e2e

import (
	"slices"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/transport/api/shape"
)

// scrubFindsRot scrubs the copy of a holder, and waits for the end of that very scrub.
func (r *safeRig) scrubFindsRot(h *holder) shape.Content {
	r.t.Helper()
	ended := func(c shape.Content) (at string) {
		x := c.Copies[slices.IndexFunc(c.Copies, func(x shape.Copy) bool { return x.Daemon == h.Name })]
		if x.Scrub != nil && x.Scrub.EndedAt != nil && !x.Scrub.Running {
			at = x.Scrub.EndedAt.Std().String()
		}
		return at
	}
	was := r.content("pack", "twice", func(c shape.Content) bool { return len(c.Copies) == 2 })
	r.Do("POST", "/copies/"+was.Key+"/scrub", map[string]any{"daemon": h.ID}, 202, nil)
	return r.content("pack", "rotten", func(c shape.Content) bool { return c.Verdict == "rotten" && ended(c) != "" && ended(c) != ended(was) })
}

func TestMendReplacesOnlyWhatItsPreviewSaw(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	for _, c := range []struct {
		name               string
		atSource, rescrubs bool
	}{
		{name: "read by digests"},
		{name: "read by pieces", atSource: true},
		{name: "scrubbed again after the edit", rescrubs: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			r := newSafeRig(t, inClients)
			h := r.to
			if c.atSource {
				h = r.from
				r.between(r.to, r.from)
			}
			r.rot(h.machine, "pack/c")
			p := r.mendPreview(r.scrubFindsRot(h))
			r.tag(h.Path("content", "pack/c"), true)
			if c.rescrubs {
				r.scrubFindsRot(h)
			}
			r.fails(r.await(r.startJob(p).ID, "failed"), "stale_fingerprint")
			r.stillTagged(h.machine, "pack/c")

			r.await(r.startJob(r.mendPreview(r.scrubFindsRot(h))).ID, "completed")
			r.intact(h, r.pack)
		})
	}
}

func TestMendReplacesAFileThatOnlyGotALink(t *testing.T) {
	t.Parallel()
	r := newSafeRig(t, inClients)
	r.rot(r.to.machine, "pack/c")
	p := r.mendPreview(r.scrubFindsRot(r.to))
	r.link(r.to, "library")
	r.await(r.startJob(p).ID, "completed")
	r.hasBytes(r.to.Path("", "library"), r.pack.entries[2].Data)
	r.intact(r.to, r.pack)
}

package job

import (
	"signalbox/appliance/archive"
	"signalbox/appliance/kit/human"
)

// storedTwice counts the files that the target was to link to those of another torrent, and copied instead. It is a lower bound,
// because the evidence counts methods over all files of the job.
func (d *Detail) storedTwice() (n int) {
	var indices []uint32
	for _, member := range d.Definition.GetBaseline().GetHeldBy() {
		for index := range archive.Shared(member) {
			indices = append(indices, index)
		}
	}
	shared := int(archive.Indices(indices...).Count())
	for _, s := range d.Steps {
		if s.Evidence != nil && s.Evidence.Message.GetMaterialize() != nil {
			made := s.Evidence.Message.GetMaterialize().GetMethods()
			n = max(0, shared-int(made["HARDLINK"]+made["REFLINK"]+made["ALREADY_PRESENT"]))
		}
	}
	return n
}

func (jt *jobTx) explainLinks(x *telling, d Detail) {
	if n := d.storedTwice(); n > 0 && jt.row.State == stateCompleted {
		x.say("Warning: daemon %s stores at least %s twice: it could not create hard links to another "+
			"torrent's copy. On mergerfs, the mount option ignorepponrename=true allows them.",
			jt.peers[jt.row.TargetNo].Name, human.Count(n, "shared file"))
	}
}

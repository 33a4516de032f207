package e2e

// whileStopped lets no listing see half of a change at the source.
func (r folderRig) whileStopped(change func()) {
	r.rest()
	r.from.Stop()
	change()
	r.from.Start()
	r.online(r.from.machine)
}

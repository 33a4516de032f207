package api

import (
	"slices"

	"signalbox/appliance/kit/fault"
)

// rehearsalWrites are the operations besides reads that it takes to sign in to a rehearsal, look around and check it.
var rehearsalWrites = []string{"createConsoleLink", "checkDatabase", "checkMasterSecret", "markRoomRead"}

// refuseInRehearsal refuses every other write, since any may contact a receiver or a broker, or name a file.
func (a *API) refuseInRehearsal(rt route) error {
	if !a.opts.Rehearsal || !rt.write || slices.Contains(rehearsalWrites, rt.id) {
		return nil
	}
	return fault.New(fault.Conflict, "this server is a rehearsal, which is read-only and sends nothing")
}

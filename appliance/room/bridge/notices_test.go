package bridge_test

import "testing"

func TestABareStopIsConfirmedOnce(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.write("ann", "@helper deploy")
		r.want(r.startRuns(), "deploy")
		r.write("ann", "stop")
		r.want(r.inChannel(), "helper was asked to stop")
	})
}

func TestAnAgentWithADisabledOwnerSaysWhyItIsOffline(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("bob", r.bob)
		must(r.people.SetDisabled(ctx, r.admin, r.ann.ID, true))
		r.offline.Store(true)
		r.write("bob", "@helper still there?")
		r.want(r.inChannel(), "`@helper` cannot connect, because the owner is disabled")
	})
}

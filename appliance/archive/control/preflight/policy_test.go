package preflight

import "testing"

func TestABusyDiskHidesNoLinksFromAPolicy(t *testing.T) {
	f := good()
	from, to := f.outboxRoot(), f.receiveRoot()
	from.TotalBytes, from.FreeBytes, to.TotalBytes, to.FreeBytes = 1<<40, 1<<39, 1<<40, 1<<39
	if !f.sharesBytes() {
		t.Fatal("the job links nothing on an idle disk")
	}
	to.FreeBytes -= 10 << 30
	if f.OfPolicy = true; !f.sharesBytes() {
		t.Error("a policy would make a copy of links")
	}
}

package litestream

import (
	"fmt"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/s3/s3test"
)

func TestChainOfOldVersions(t *testing.T) {
	store := s3test.Mock(t)
	store.KeepVersions()
	r := scripted(t, store.Config()).replica
	testkit.NoError(t, r.Locate(t.Context()))
	// Each file is its level, first and last transaction.
	leadsTo := func(want string, files ...[3]int) {
		t.Helper()
		for _, f := range files {
			store.Put(fmt.Sprintf("%s%s-%s.ltx", r.levelDir(1, f[0]), txid(f[1]), txid(f[2])), []byte("x"))
		}
		store.Empty("")
		var got []int
		for _, f := range testkit.Must(r.findChain(t.Context(), 1)) {
			got = append(got, int(f.Last))
		}
		if fmt.Sprint(got) != want {
			t.Errorf("got %v, want %s", got, want)
		}
	}
	leadsTo("[20 30 35 36]", [][3]int{{0, 1, 1}, {9, 1, 5}, {9, 1, 20}, {3, 15, 30}, {0, 31, 31}, {1, 31, 35}, {0, 36, 36}, {0, 38, 38}}...)
	emptied := time.Now()
	testkit.Eventually(t, "a later timestamp", func() bool { return time.Since(emptied) > time.Millisecond })
	leadsTo("[1 2]", [][3]int{{0, 1, 1}, {0, 2, 2}}...)
}

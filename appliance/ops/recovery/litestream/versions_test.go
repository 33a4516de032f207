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
		for _, f := range testkit.Must(r.findChain(t.Context(), 1, time.Time{})) {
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

func TestAnEmptiedGenerationIsNotUsedAgain(t *testing.T) {
	store := s3test.Mock(t)
	store.KeepVersions()
	r := scripted(t, store.Config()).replica
	write(t, "listing", []byte("[]"))
	store.Put(r.levelDir(5, 0)+txid(1).fileName(), []byte("x"))
	store.Empty("")
	for state, want := range map[State]int{
		{}:                               1,
		{Generation: 2}:                  2,
		{Generation: 2, Inherited: true}: 3,
		{Generation: 2, Epoch: "former"}: 3,
		{Generation: 4, Inherited: true}: 6,
	} {
		testkit.NoError(t, state.Write("."))
		for range 2 {
			got := testkit.Must(r.Choose(t.Context(), "db", "present"))
			if got != want {
				t.Errorf("%+v: generation %d, want %d", state, got, want)
			}
		}
	}
}

func TestAReusedGenerationHasTheTimeOfItsLastDatabase(t *testing.T) {
	store := s3test.Mock(t)
	store.KeepVersions()
	r := scripted(t, store.Config()).replica
	r.ReadOldVersions(t.TempDir(), t.Logf)
	write(t, "listing", []byte("[]"))
	var begun time.Time
	for range 2 {
		begun = time.Now()
		testkit.Eventually(t, "a later timestamp", func() bool { return time.Now().Unix() > begun.Unix() })
		store.Put(r.levelDir(1, 0)+txid(1).fileName(), []byte("x"))
		store.Empty("")
	}
	got := testkit.Must(r.Generations(t.Context(), 1))[0].At
	if got.Before(begun) {
		t.Errorf("it is dated %v, and was begun again at %v", got, begun)
	}
	if testkit.Must(r.PointAsOf(t.Context(), 1, begun)).At.IsZero() {
		t.Error("the earlier database is out of reach")
	}
}

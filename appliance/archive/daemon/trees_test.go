package daemon_test

import (
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"signalbox/appliance/appliancetest/testkit"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/plain"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/kit/clock"
)

// withTrees connects a daemon that has read three real directories: plain, one with a pipe, and one it may not enter.
func withTrees(t *testing.T) (w *wire, dir string, ids map[string]string) {
	dir, ids = t.TempDir(), map[string]string{}
	root := beneathtest.Open(t, dir, beneathtest.Always(beneath.OpReadDir, "private", syscall.EACCES))
	for _, name := range []string{"plain", "piped", "private"} {
		if err := root.Mkdir(name, 0o700); err != nil {
			t.Fatal(err)
		}
		beneathtest.Write(t, root, name+"/a", []byte(name))
	}
	b, err := plain.New(plain.Options{Roots: []plain.Root{{ID: "content", Dir: root}}, Clock: clock.NewFake(time.Unix(1<<33, 0))})
	if err := errors.Join(err, root.Link("plain/a", root, "plain/b"), root.Symlink("a", "plain/l"), syscall.Mkfifo(dir+"/piped/p", 0o600)); err != nil {
		t.Fatal(err)
	}
	list, err := b.ListResources(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range list.Resources {
		ids[r.Resource.Identity.DisplayName] = r.Resource.ResourceId
		if _, err := b.ContentTree(t.Context(), r.Resource.ResourceId, backend.TreeOptions{}); err != nil && r.Problem == "" {
			t.Fatal(err)
		}
	}
	r := newRig(t)
	r.options.Inventory, r.options.Publishing = b, &pb.Publishing{FileMode: 0o640}
	r.options.Roots = []daemon.Root{{ID: "content", Kind: pb.RootKind_ROOT_KIND_CONTENT, Open: func() (*beneath.Root, error) { return root, nil }}}
	r.start()
	return r.accept(), dir, ids
}

func (w *wire) treePage(id string, size uint32, token string) *pb.InventoryChunk {
	return lastOf(w.answer(query(treeScope, func(q *pb.InventoryQuery) { q.ResourceIds, q.PageSize, q.PageToken = []string{id}, size, token })))
}

func TestTreesAreToldAsTheyAre(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w, dir, ids := withTrees(t)
		var got []string
		for _, r := range lastOf(w.answer(query(resourcesScope, nil))).GetResources().GetEntries() {
			got = append(got, fmt.Sprintf("%s %d %t", r.Resource.Identity.DisplayName, r.UncarriedCount, r.Problem != ""))
		}
		if slices.Sort(got); !slices.Equal(got, []string{"piped 1 false", "plain 0 false", "private 0 true"}) {
			t.Errorf("%q", got)
		}
		token := w.treePage(ids["piped"], 2, "").GetNextPageToken()
		if l := w.treePage(ids["piped"], 2, token).GetContentTree().GetFiles(); len(l) != 1 || l[0].Path != "piped/p" || l[0].Note == "" {
			t.Errorf("second page: %v", l)
		}
		if err := errors.Join(os.Mkdir(dir+"/piped/e", 0o700), os.WriteFile(dir+"/unread", nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		if k := w.treePage(ids["piped"], 2, token); k.GetError().GetCode() != pb.ErrorCode_ERROR_CODE_STALE_REVISION {
			t.Errorf("a page of another shape: %v", k)
		}
		k := lastOf(w.answer(query(resourcesScope, func(q *pb.InventoryQuery) {
			q.Purpose, q.Filter = pb.InventoryPurpose_INVENTORY_PURPOSE_PREFLIGHT, &pb.ResourceFilter{Text: "unread"}
		})))
		if k.GetError().GetCode() != pb.ErrorCode_ERROR_CODE_BUSY {
			t.Errorf("a preview does not wait for what is unread: %v", k)
		}
		p := lastOf(w.answer(query(storageScope, nil))).GetStorage().GetEntries()[0].GetPublishing()
		if p.GetFileMode() != 0o640 || !p.KeepsModes || !p.SupportsSymlink {
			t.Errorf("%v", p)
		}
	})
}

func TestStorageHasTheRangeOfTimes(t *testing.T) {
	dir := t.TempDir()
	beneathtest.MountShortTimes(t, dir)
	bubble(t, func(t *testing.T) {
		root := beneathtest.Open(t, dir)
		r := newRig(t)
		r.options.Publishing = &pb.Publishing{}
		r.options.Inventory = testkit.Must(plain.New(plain.Options{Roots: []plain.Root{{ID: "content", Dir: root}}}))
		r.options.Roots = []daemon.Root{{ID: "content", Kind: pb.RootKind_ROOT_KIND_CONTENT, Open: func() (*beneath.Root, error) { return root, nil }}}
		r.start()
		p := lastOf(r.accept().answer(query(storageScope, nil))).GetStorage().GetEntries()[0].GetPublishing()
		if p == nil || p.GetLastMtime().GetSeconds() != math.MaxInt32 || p.FirstMtime == nil {
			t.Errorf("%v", p)
		}
	})
}

func TestPreviewWaitsForAResourceThatIsReadAgain(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w, dir, ids := withTrees(t)
		if err := os.WriteFile(dir+"/piped/new", []byte("new"), 0o600); err != nil {
			t.Fatal(err)
		}
		k := lastOf(w.answer(query(resourcesScope, func(q *pb.InventoryQuery) {
			q.Purpose, q.ResourceIds = pb.InventoryPurpose_INVENTORY_PURPOSE_PREFLIGHT, []string{ids["piped"]}
		})))
		if k.GetError().GetCode() != pb.ErrorCode_ERROR_CODE_BUSY {
			t.Errorf("it is told as gone: %v", k)
		}
	})
}

func TestWhatIsOnlyReadAgainStaysListed(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w, dir, ids := withTrees(t)
		root := beneathtest.Open(t, dir)
		touch := func() {
			synctest.Wait() // for the reading that the question before began
			before, err := root.Lstat("plain/a")
			for now := before; err == nil && now.CtimeNS == before.CtimeNS; {
				if err = os.Chmod(dir+"/plain/a", before.Mode.Perm()); err == nil {
					now, err = root.Lstat("plain/a")
				}
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		ask := func(purpose pb.InventoryPurpose) *pb.InventoryChunk {
			return lastOf(w.answer(query(resourcesScope, func(q *pb.InventoryQuery) { q.Purpose, q.ResourceIds = purpose, []string{ids["plain"]} })))
		}
		was := ask(pb.InventoryPurpose_INVENTORY_PURPOSE_USER_FLOW).GetResources()
		was.Entries[0].ContentRevision = "" // nothing vouches for its bytes meanwhile
		touch()
		if now := ask(pb.InventoryPurpose_INVENTORY_PURPOSE_USER_FLOW).GetResources(); len(now.GetEntries()) != 1 || !proto.Equal(now, was) {
			t.Errorf("%v became %v", was, now)
		}
		touch()
		if k := ask(pb.InventoryPurpose_INVENTORY_PURPOSE_PREFLIGHT); k.GetError().GetCode() != pb.ErrorCode_ERROR_CODE_BUSY {
			t.Errorf("a preview does not wait for the reading: %v", k)
		}
	})
}

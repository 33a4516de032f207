package layout_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/wire/frame"
)

func TestReceive(t *testing.T) {
	r, job := staged(t)
	got, err := layout.Receive(r, layout.JobDir(jobID, 3), expect())
	must(t, err)
	raw, err := os.ReadFile(filepath.Join(job, layout.ManifestFile))
	must(t, err)
	if got.SHA256 != sum(string(raw)) || !proto.Equal(got.Manifest, manifest()) || got.Bytes != uint64(len(raw)) || got.Torrent.Name != "t" {
		t.Errorf("%+v", got)
	}
	exp := expect()
	exp.ManifestSHA256 = got.SHA256
	if _, err := layout.Receive(r, layout.JobDir(jobID, 3), exp); err != nil {
		t.Error(err)
	}
	exp.ManifestSHA256 = sum("another")
	_, err = layout.Receive(r, layout.JobDir(jobID, 3), exp)
	mustCode(t, "another digest in the evidence", err, manifestInvalid)
}

// rewrite changes a file of a job directory.
func rewrite(t *testing.T, name string, change func([]byte) []byte) {
	t.Helper()
	b, err := os.ReadFile(name)
	must(t, err)
	must(t, os.WriteFile(name, change(b), 0o600))
}

func TestReceiveRefusesWhatIsWrong(t *testing.T) {
	change := func(name, old, new string) func(*testing.T, string) {
		return func(t *testing.T, job string) {
			rewrite(t, filepath.Join(job, name), func(b []byte) []byte { return bytes.ReplaceAll(b, []byte(old), []byte(new)) })
		}
	}
	remove := func(name string) func(*testing.T, string) {
		return func(t *testing.T, job string) { must(t, os.RemoveAll(filepath.Join(job, name))) }
	}
	link := func(name string) func(*testing.T, string) {
		return func(t *testing.T, job string) {
			name := filepath.Join(job, name)
			must(t, errors.Join(os.Rename(name, name+"x"), os.Symlink(filepath.Base(name)+"x", name)))
		}
	}
	for name, c := range map[string]struct {
		spoil func(t *testing.T, job string)
		code  pb.ErrorCode
		text  string
	}{
		"no directory":              {remove(""), beneath.NotFound, ""},
		"no marker":                 {remove("ready.json"), beneath.NotFound, "ready.json"},
		"marker is a link":          {link("ready.json"), beneath.PathUnsafe, "symbolic link"},
		"marker for another job":    {change("ready.json", jobID, otherJob), manifestInvalid, "job_id"},
		"marker with unknown field": {change("ready.json", "{", `{"unknown":1,`), manifestInvalid, ""},
		"marker with a key twice":   {change("ready.json", "{", `{"format":1,`), manifestInvalid, ""},
		"marker too large":          {change("ready.json", "{", strings.Repeat(" ", layout.MaxMarker)+"{"), beneath.FilesystemLimit, "at most"},
		"no manifest":               {remove("manifest.json"), beneath.NotFound, "manifest.json"},
		"no torrent":                {remove("aux/metainfo"), beneath.NotFound, "aux/metainfo"},
		"manifest altered":          {change("manifest.json", "t/b", "t/c"), manifestInvalid, "SHA-256"},
		// The digest is compared before anything is parsed.
		"manifest no JSON":    {change("manifest.json", `"`, "{"), manifestInvalid, "SHA-256"},
		"manifest is a link":  {link("manifest.json"), beneath.PathUnsafe, "symbolic link"},
		"directory is a link": {link(""), beneath.PathUnsafe, "symbolic link"},
		"torrent altered":     {change("aux/metainfo", "passkey", "badword"), integrity, "aux/metainfo"},
	} {
		r, job := staged(t)
		c.spoil(t, job)
		_, err := layout.Receive(r, layout.JobDir(jobID, 3), expect())
		mustCode(t, name, err, c.code)
		if err != nil && !strings.Contains(err.Error(), c.text) {
			t.Errorf("%s: %v does not say %q", name, err, c.text)
		}
	}
}

func TestTheTorrentMustBeTheOneOfTheJob(t *testing.T) {
	other := torrentNamed("x")
	for name, c := range map[string]struct {
		content string
		change  func(m *pb.TransferManifest)
		text    string
	}{
		"another torrent": {other, func(*pb.TransferManifest) {}, "info dictionary has SHA-256"},
		"another v1 torrent": {other, func(m *pb.TransferManifest) {
			m.Source.Resource.Identity = &pb.ResourceIdentity{InfohashV1: strings.Repeat("a", 40)}
			m.Fingerprints.InfoSha256 = infoSum(other)
		}, "the job is about"},
		"no torrent": {"d1:ai1ee", func(*pb.TransferManifest) {}, "not a torrent file"},
		"garbage":    {"garbage", func(*pb.TransferManifest) {}, "not a torrent file"},
	} {
		r := beneathtest.Open(t, t.TempDir())
		put(t, r)
		must(t, r.Unlink(layout.JobDir(jobID, 3)+"/aux/metainfo"))
		beneathtest.Write(t, r, layout.JobDir(jobID, 3)+"/aux/metainfo", []byte(c.content))
		m := manifest()
		m.Artifacts[0].Bytes, m.Artifacts[0].Sha256 = uint64(len(c.content)), sum(c.content)
		c.change(m)
		seal(t, r, m)
		_, err := layout.Receive(r, layout.JobDir(jobID, 3), layout.Expect{})
		mustCode(t, name, err, manifestInvalid)
		if err == nil || !strings.Contains(err.Error(), c.text) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestExtraNamesAreIgnoredAndReported(t *testing.T) {
	_, job := staged(t)
	for _, name := range []string{"payload/00000000.sync-conflict-20300102-030405-ABCDEFG", "payload/.00000005.Xy12zZ", "payload/00000001",
		".syncthing.manifest.json.tmp", "manifest.json.tmp-0123456789abcdef", "notes.txt", "aux/partfile"} {
		must(t, os.WriteFile(filepath.Join(job, name), nil, 0o600))
	}
	must(t, os.MkdirAll(filepath.Join(job, "deep/er"), 0o700))
	got, err := layout.Verify(t.Context(), job, nil)
	must(t, err)
	if !got.OK() || got.ExtraNames != 8 || !slices.Contains(got.Extras, "deep") || !slices.Contains(got.Extras, "payload/00000001") {
		t.Errorf("%+v", got)
	}
	if len(listing(t, filepath.Join(job, "payload"))) != 5 {
		t.Error("something was removed")
	}
}

func TestNames(t *testing.T) {
	for name, ok := range map[string]bool{
		jobID + "-1": true, jobID + "-4294967295": true, jobID + "-0": false, jobID + "-01": false, jobID + "-": false, jobID: false,
		jobID + "-4294967296": false, jobID + "-+1": false, strings.ToUpper(jobID) + "-1": false, "x-1": false, jobID + "-1-1": false, "": false,
	} {
		id, attempt, got := layout.ParseJobDir(name)
		if got != ok || ok && layout.JobDir(id, attempt) != "jobs/"+name {
			t.Errorf("%q: %q, %d, %v", name, id, attempt, got)
		}
	}
}

func TestValidateManifest(t *testing.T) {
	if err := layout.ValidateManifest(manifest(), expect()); err != nil {
		t.Fatal(err)
	}
	const transfer, present = pb.DeltaAction_DELTA_ACTION_TRANSFER, pb.DeltaAction_DELTA_ACTION_PRESENT_AT_TARGET
	for name, c := range map[string]struct {
		change func(m *pb.TransferManifest, e *layout.Expect)
		code   pb.ErrorCode // MANIFEST_INVALID if unset
		text   string
	}{
		"job of the directory":     {func(m *pb.TransferManifest, e *layout.Expect) { e.JobID = otherJob }, 0, "job_id"},
		"attempt of the directory": {func(m *pb.TransferManifest, e *layout.Expect) { e.Attempt = 4 }, 0, "attempt"},
		"route kind":               {func(m *pb.TransferManifest, e *layout.Expect) { e.RouteKind = pb.RouteKind_ROUTE_KIND_SYNCTHING }, 0, "route.kind"},
		"definition":               {func(m *pb.TransferManifest, e *layout.Expect) { e.Definition.ParentJobId = otherJob }, 0, "definition_sha256"},
		"job":                      {func(m *pb.TransferManifest, e *layout.Expect) { m.JobId = otherJob }, 0, "job_id"},
		"source":                   {func(m *pb.TransferManifest, e *layout.Expect) { m.Source.ClientId = routeID }, 0, "source"},
		"resource":                 {func(m *pb.TransferManifest, e *layout.Expect) { m.Source.Resource.ResourceId = "other" }, 0, "source"},
		"revision":                 {func(m *pb.TransferManifest, e *layout.Expect) { m.Source.ContentRevision = sum("x") }, 0, "content_revision"},
		"target":                   {func(m *pb.TransferManifest, e *layout.Expect) { m.Target.ClientId = routeID }, 0, "target.client_id"},
		"route":                    {func(m *pb.TransferManifest, e *layout.Expect) { m.Route.RouteId = jobID }, 0, "route_id"},
		"baseline":                 {func(m *pb.TransferManifest, e *layout.Expect) { m.Baseline.FreeBytes++ }, 0, "baseline"},
		"requested": {func(m *pb.TransferManifest, e *layout.Expect) {
			m.Requested, m.Delta = indices(0, 2, 5), indices(0, 5)
			m.Files = append(m.Files[:4], m.Files[5])
			settle(m)
		}, 0, "requested"},
		"delta":         {func(m *pb.TransferManifest, e *layout.Expect) { m.Delta = indices(0, 5) }, 0, "delta"},
		"totals":        {func(m *pb.TransferManifest, e *layout.Expect) { m.Totals.LogicalBytes++ }, 0, "totals"},
		"order":         {func(m *pb.TransferManifest, e *layout.Expect) { m.Files[0], m.Files[1] = m.Files[1], m.Files[0] }, 0, "files[1].index"},
		"payload name":  {func(m *pb.TransferManifest, e *layout.Expect) { m.Files[0].Payload = "payload/00000001" }, 0, "payload"},
		"artifact name": {func(m *pb.TransferManifest, e *layout.Expect) { m.Artifacts[0].Payload = "payload/00000001" }, 0, "payload"},
		"sent though there": {func(m *pb.TransferManifest, e *layout.Expect) {
			m.Files[2].Action, m.Files[2].Payload = transfer, "payload/00000002"
			settle(m)
		}, 0, "files[2].action"},
		"said to be there": {func(m *pb.TransferManifest, e *layout.Expect) {
			m.Files[0].Action, m.Files[0].Payload = present, ""
			settle(m)
		}, 0, "files[0].action"},
		"requested, omitted": {func(m *pb.TransferManifest, e *layout.Expect) {
			m.Files[2].Action = pb.DeltaAction_DELTA_ACTION_OMIT
			settle(m)
		}, 0, "files[2].action"},
		"tree":            {func(m *pb.TransferManifest, e *layout.Expect) { m.Fingerprints.TreeSha256 = sum("x") }, 0, "tree_sha256"},
		"no tree":         {func(m *pb.TransferManifest, e *layout.Expect) { m.Fingerprints.TreeSha256 = "" }, 0, "tree_sha256"},
		"digest changed":  {func(m *pb.TransferManifest, e *layout.Expect) { m.Files[0].Sha256 = sum("x") }, 0, "tree_sha256"},
		"no info":         {func(m *pb.TransferManifest, e *layout.Expect) { m.Fingerprints.InfoSha256 = "" }, 0, "info_sha256"},
		"info of another": {func(m *pb.TransferManifest, e *layout.Expect) { m.Fingerprints.InfoSha256 = sum("x") }, 0, "info_sha256"},
		"info of nothing": {func(m *pb.TransferManifest, e *layout.Expect) { m.Artifacts = nil }, 0, "info_sha256"},
		"no torrent":      {func(m *pb.TransferManifest, e *layout.Expect) { m.Torrent = nil }, 0, "torrent"},
		"path":            {func(m *pb.TransferManifest, e *layout.Expect) { m.Files[0].Path = "../x" }, pb.ErrorCode_ERROR_CODE_PATH_UNSAFE, "path"},
		"link away":       {func(m *pb.TransferManifest, e *layout.Expect) { m.Files[4].SymlinkTarget = "x/y"; settle(m) }, pb.ErrorCode_ERROR_CODE_PATH_UNSAFE, "symbolic link"},
		"names twice": {func(m *pb.TransferManifest, e *layout.Expect) {
			m.Files[0].Path = "t/a"
			settle(m)
			m.Fingerprints.TreeSha256 = ""
		}, pb.ErrorCode_ERROR_CODE_PATH_CONFLICT, "t/a"},
		"names fold": {func(m *pb.TransferManifest, e *layout.Expect) {
			m.Files[0].Path = "t/A"
			m.Baseline.FilesystemProfile.CaseSensitive, e.Definition.Baseline.FilesystemProfile.CaseSensitive = false, false
			m.DefinitionSha256 = frame.Digest(e.Definition)
			settle(m)
		}, pb.ErrorCode_ERROR_CODE_PATH_CONFLICT, "t/A"},
		"file too large": {func(m *pb.TransferManifest, e *layout.Expect) {
			m.Baseline.FilesystemProfile.MaxFileBytes, e.Definition.Baseline.FilesystemProfile.MaxFileBytes = 9, 9
			m.DefinitionSha256 = frame.Digest(e.Definition)
		}, pb.ErrorCode_ERROR_CODE_FILESYSTEM_LIMIT, "at most 9"},
	} {
		m, e := manifest(), expect()
		c.change(m, &e)
		if c.code == 0 {
			c.code = manifestInvalid
		}
		err := layout.ValidateManifest(m, e)
		got := beneath.CodeOf(err)
		if rule, ok := errors.AsType[*pathrule.Error](err); ok {
			got = rule.Code
		}
		if got != c.code || err == nil || !strings.Contains(err.Error(), c.text) {
			t.Errorf("%s: %v, want %v with %q", name, err, c.code, c.text)
		}
	}
}

func FuzzManifest(f *testing.F) {
	b, err := frame.Marshal(manifest())
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Add(bytes.ReplaceAll(b, []byte("t/b"), []byte("t/../b")))
	f.Add(bytes.ReplaceAll(b, []byte(sum("last")), []byte("")))
	f.Fuzz(func(t *testing.T, data []byte) {
		m := &pb.TransferManifest{}
		if v := frame.DecodeFile(data, m); v != nil {
			return
		}
		if layout.ValidateManifest(m, layout.Expect{}) != nil {
			return
		}
		for _, file := range m.Files {
			if err := pathrule.CheckSpelled(file.Path); err != nil {
				t.Fatal(err)
			}
			if file.Payload != "" && file.Payload != layout.PayloadName(file.Index) {
				t.Fatalf("payload %q of %d", file.Payload, file.Index)
			}
		}
		if m.Fingerprints.GetTreeSha256() != layout.TreeFingerprint(m.Files) {
			t.Fatal("tree fingerprint not recomputed")
		}
	})
}

func TestAManifestThatWouldBeRefusedIsNotWritten(t *testing.T) {
	r := beneathtest.Open(t, t.TempDir())
	put(t, r)
	bad := manifest()
	bad.Totals.Files++
	_, err := layout.Seal(r, bad, now)
	mustCode(t, "wrong totals", err, manifestInvalid)
	_, err = r.Lstat(layout.JobDir(jobID, 3) + "/" + layout.ManifestFile)
	mustCode(t, "the manifest", err, beneath.NotFound)
}

func TestJobDirs(t *testing.T) {
	r := beneathtest.Open(t, t.TempDir())
	if dirs, err := layout.JobDirs(r, jobID); err != nil || len(dirs) > 0 {
		t.Error(dirs, err)
	}
	want := []string{layout.JobDir(jobID, 1), layout.JobDir(jobID, 2)}
	for _, dir := range append(want, layout.JobDir(otherJob, 1)) {
		must(t, layout.CreateJobDir(r, dir))
	}
	mustCode(t, "an attempt again", layout.CreateJobDir(r, want[1]), beneath.PathConflict)
	must(t, r.Mkdir("jobs/other", 0o700))
	beneathtest.Write(t, r, layout.JobDir(jobID, 3), nil)
	dirs, err := layout.JobDirs(r, jobID)
	if slices.Sort(dirs); err != nil || !slices.Equal(dirs, want) {
		t.Error(dirs, err)
	}
	if st, err := r.Lstat(want[0]); err != nil || st.Mode.Perm() != 0o700 {
		t.Error(st.Mode, err)
	}
}

// A process that dies before any one of its calls leaves a marker only beside a whole manifest.
func TestDeathAtEveryCall(t *testing.T) {
	for n, died := 1, true; died; n++ {
		dir := t.TempDir()
		plain := beneathtest.Open(t, dir)
		put(t, plain)
		hook, reached := beneathtest.Stop(n + 2) // after those that open the root
		_, err := layout.Seal(beneathtest.Open(t, dir, hook), manifest(), now)
		died = reached()
		_, marker := plain.Lstat(layout.JobDir(jobID, 3) + "/" + layout.MarkerFile)
		if _, refused := layout.Receive(plain, layout.JobDir(jobID, 3), expect()); (refused == nil) != (marker == nil) || !died && (err != nil || n < 10) {
			t.Fatalf("call %d: sealed with %v; the marker: %v; received with %v", n, err, marker, refused)
		}
	}
}

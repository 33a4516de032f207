package client_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/appliance/kit/clock"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

func wantFinding(t *testing.T, all []client.Finding, topic client.Topic, level client.Level, text string) {
	t.Helper()
	if !slices.ContainsFunc(all, func(f client.Finding) bool {
		return f.Topic == topic && f.Level == level && strings.Contains(f.Text, text)
	}) {
		t.Errorf("no finding about %s of level %d with %q in %+v", topic, level, text, all)
	}
}

func TestDiagnosis(t *testing.T) { eachMock(t, "", diagnosis) }

func diagnosis(t *testing.T, start starter) {
	r := newRig(t, start, clienttest.Options{})
	r.p.Seed(t, r.lay("tv").raw, clienttest.Torrent{Dir: r.dir + "/tv", Stopped: true})
	same := untouched(t, r.dir)
	all := r.Diagnose(t.Context())
	for _, topic := range []client.Topic{client.TopicPassword, client.TopicVersion, client.TopicPathMap, client.TopicIncompleteFolder,
		client.TopicAutoManagement, client.TopicTorrentsDir, client.TopicDownloadFolder} {
		wantFinding(t, all, topic, client.Good, "")
	}
	if len(all) != 7 || len(r.list().Resources) != 1 {
		t.Errorf("%+v", all)
	}
	same()

	elsewhere := t.TempDir()
	all = r.with(func(o *client.Options) { o.Roots = rootAt(t, elsewhere) }).Diagnose(t.Context())
	wantFinding(t, all, client.TopicPathMap, client.Warning, "1 of 1 torrents are outside the content roots")
	all = r.with(func(o *client.Options) {
		o.Roots, o.Paths = rootAt(t, elsewhere), []client.Mapping{{Client: r.dir, Local: elsewhere}}
	}).Diagnose(t.Context())
	wantFinding(t, all, client.TopicPathMap, client.Failure, "the path map is wrong")

	must(t, os.RemoveAll(r.dir+"/tv/show"))
	wantFinding(t, r.Diagnose(t.Context()), client.TopicDownloadFolder, client.Failure, "/tv is empty")
	if dirs, err := client.Folders(t.Context(), r.p.Driver); err != nil || !slices.Equal(dirs, []string{r.dir}) {
		t.Errorf("%v, %v", dirs, err)
	}
}

func TestDiagnosisOfSettings(t *testing.T) {
	t.Parallel()
	all := newRig(t, mock("qbittorrent 5.1.0"), clienttest.Options{Incomplete: t.TempDir(), AutoManage: true}).Diagnose(t.Context())
	wantFinding(t, all, client.TopicIncompleteFolder, client.Warning, "moves a torrent to")
	wantFinding(t, all, client.TopicAutoManagement, client.Warning, "is on")
	all = newRig(t, mock("transmission 4.1.4"), clienttest.Options{Incomplete: t.TempDir()}).Diagnose(t.Context())
	wantFinding(t, all, client.TopicIncompleteFolder, client.Good, "")
	for name, text := range map[string]string{"qbittorrent 4.3.9": "4.3.9 is too old: 4.4", "transmission 2.94": "2.94 is too old: 3.00"} {
		wantFinding(t, newRig(t, mock(name), clienttest.Options{}).Diagnose(t.Context()), client.TopicVersion, client.Failure, text)
	}
}

func TestWithoutTheClientsTorrentFilesOnlyWhatArrivedCanLeave(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"qbittorrent 4.4.5", "transmission 4.0.6"} {
		dir := t.TempDir()
		volume := client.Mapping{Client: filepath.Join(t.TempDir(), "data"), Local: dir}
		r := newRig(t, mock(name), clienttest.Options{Downloads: dir, Container: volume})
		r = r.with(func(o *client.Options) { o.TorrentsDir, o.Paths = "", []client.Mapping{volume} })
		arrived, own := r.lay(""), r.make(torrenttest.Options{Private: true})
		r.add(arrived.at(""))
		r.p.Seed(t, own.raw, clienttest.Torrent{})
		if raw, err := r.with(nil).Metainfo(t.Context(), arrived.id); err != nil || !slices.Equal(raw, arrived.raw) {
			t.Errorf("%s: %v", name, err)
		}
		_, err := r.ContentTree(t.Context(), own.id, backend.TreeOptions{})
		wantError(t, err, "UNSUPPORTED", "folder of torrent files")
		_, err = r.RemoveEntry(t.Context(), own.id, "job") // it could not be undone
		wantError(t, err, "UNSUPPORTED", "folder of torrent files")
		wantFinding(t, r.Diagnose(t.Context()), client.TopicTorrentsDir, client.Failure, "folder of torrent files")
		wantFinding(t, r.Diagnose(t.Context()), client.TopicTorrentsDir, client.Failure, "--torrents-dir")
		if got := r.list().Resources; len(got) != 2 || got[0].FileCount != 3 || got[1].FileCount != 3 {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestFreeSpaceFindsDirectories(t *testing.T) {
	eachMock(t, "transmission", freeSpaceFindsDirectories)
}

func freeSpaceFindsDirectories(t *testing.T, start starter) {
	r := newRig(t, start, clienttest.Options{})
	r.lay("")
	for name, want := range map[string]bool{"show": true, "show/a": r.p.Version < "4.1", "missing": false, "show/a/below": false} {
		if seen, err := r.p.Driver.Sees(t.Context(), r.dir+"/"+name); err != nil || seen != want {
			t.Errorf("%s: %v, %v", name, seen, err)
		}
	}
}

func TestFreeSpaceUnderAQuotaProvesNoPath(t *testing.T) {
	t.Parallel()
	r := newRig(t, mock("transmission 3.00"), clienttest.Options{})
	r.p.Mock.Quota()
	wantFinding(t, r.Diagnose(t.Context()), client.TopicPathMap, client.Good, "")
	elsewhere := t.TempDir()
	wantFinding(t, r.with(func(o *client.Options) {
		o.Roots, o.Paths = rootAt(t, elsewhere), []client.Mapping{{Client: r.dir, Local: elsewhere}}
	}).Diagnose(t.Context()), client.TopicPathMap, client.Failure, "")
	r.wantEmptyClient()
}

type tomorrow struct{ clock.Clock }

func (c tomorrow) Now() time.Time { return c.Clock.Now().Add(24 * time.Hour) }

func TestProbesOfKilledProcessesAreSweptWhenOld(t *testing.T) {
	t.Parallel()
	r := newRig(t, mock("qbittorrent 5.3.0"), clienttest.Options{})
	r.p.Mock.Fail(func(call string) bool { return call == "torrents/delete" })
	wantFinding(t, r.Diagnose(t.Context()), client.TopicReach, client.Failure, "torrents/delete")
	r.p.Mock.Fail(nil)
	file := r.dir + "/.archive-control-probe-left"
	must(t, os.WriteFile(file, nil, 0o644), os.Mkdir(file+".d", 0o755))
	r.Diagnose(t.Context())
	left, err := r.p.Driver.List(t.Context())
	if _, gone := os.Stat(file); err != nil || gone != nil || len(left) != 1 || len(r.list().Resources) != 0 {
		t.Errorf("young ones: %v, %v, %v", left, err, gone)
	}
	r.with(func(o *client.Options) { o.Clock = tomorrow{o.Clock} }).Diagnose(t.Context())
	r.wantEmptyClient()
	for _, name := range []string{file, file + ".d"} {
		if _, err := os.Stat(name); err == nil {
			t.Errorf("%s stays", name)
		}
	}
}

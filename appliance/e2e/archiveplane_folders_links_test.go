package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/versions"
	"signalbox/transport/api/shape"
)

// todayWithLinks is today, once the target has recorded links of just these names.
func (r folderRig) todayWithLinks(names ...string) rootOfDay {
	r.t.Helper()
	copied, err := beneath.Open(r.to.at(""), beneath.Options{})
	must(r.t, err)
	defer copied.Close()
	r.Eventually("the record of the links", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		origins, err := versions.Origins(copied)
		if must(r.t, err); len(origins) == 0 {
			return false
		}
		links, err := versions.RecallLinks(copied, &pb.LinkRequest{Daemon: origins[0].GetDaemon(), SourceRootId: origins[0].GetSourceRootId(),
			At: timestamppb.New(archive.Latest)})
		must(r.t, err)
		var got []string
		for _, l := range links {
			got = append(got, l.GetPath())
		}
		slices.Sort(got)
		return slices.Equal(got, names)
	})
	r.rest()
	return rootOfDay{shape.At(r.clock.Now()), originalRoot(r.t, r.from.at(""))}
}

// sameLinks has rsync look both ways, since it passes over the links that only its destination has.
func sameLinks(t *testing.T, got, want string) {
	t.Helper()
	sameRoot(t, got, want)
	sameRoot(t, want, got)
}

func TestHardLinksBetweenFoldersComeBack(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.shell(t, `mkdir -p downloads media/films; for f in a b twin; do echo "film $f" > downloads/$f; done
		ln downloads/a media/films/a; ln downloads/a media/a2; ln downloads/a loose; ln downloads/b media/b; cp -p downloads/twin media/twin`)
	r.keeps(withoutLimit)
	r.plans("downloads met", "loose met", "media met")
	r.today()
	first := r.todayWithLinks("loose", "media/a2", "media/b", "media/films/a")
	r.whileStopped(func() {
		r.from.shell(t, `cp -p media/b media/new; mv media/new media/b; ln -f downloads/twin media/twin`)
	})
	r.plans("downloads met", "loose met", "media met")
	r.today()
	second := r.todayWithLinks("loose", "media/a2", "media/films/a", "media/twin")

	r.replaceDisk("content", "from-content", func() {})
	r.plans("downloads unmet", "loose unmet", "media unmet")
	r.restoreDirectory(shape.NewRestore{Path: r.from.at("")})
	sameLinks(t, r.from.at(""), second.tree)
	r.plans("downloads met", "loose met", "media met")
	r.todayWithLinks("loose", "media/a2", "media/films/a", "media/twin")

	r.Do("POST", keepPolicy+"/disable", fields{}, 200, nil)
	emptyRoot(t, r.from.at(""))
	r.restoreDirectory(shape.NewRestore{Path: r.from.at(""), AsOf: first.at})
	sameLinks(t, r.from.at(""), first.tree)
}

func TestMoreLinksThanOneQueryCarriesComeBack(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.shell(t, `mkdir one; long=$(printf %0200d 0); for i in $(seq 100 400); do echo $i > one/$i$long; done; cp -al one two`)
	r.keeps(withoutLimit)
	r.plans("one met", "two met")
	r.today()
	entries, err := os.ReadDir(r.from.at("two"))
	must(t, err)
	var names []string
	for _, e := range entries {
		names = append(names, "two/"+e.Name())
	}
	had := r.todayWithLinks(names...)
	r.Do("POST", keepPolicy+"/disable", fields{}, 200, nil)
	r.restoreDirectory(shape.NewRestore{Path: r.from.at(""), Beside: true})
	beside, err := filepath.Glob(r.from.at("restored-*"))
	must(t, err)
	sameLinks(t, beside[0], had.tree)
}

func TestALinkThatTookThePlaceOfAFolderComesBack(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.shell(t, `mkdir letters music; echo a > letters/a; echo b > notes; echo song > music/song`)
	r.keeps(withoutLimit)
	r.plans("letters met", "music met", "notes met")
	asFolder := r.today()
	r.whileStopped(func() { r.from.shell(t, `rm -r music; ln -s /mnt/big/music music`) })
	r.Eventually("the deletion to be known", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM archive_policy_content WHERE fate = 'deleted'`) == 1
	})
	r.today("music")
	asLink := r.todayWithLinks("music")
	r.has(r.to, "music/song", "song\n")

	r.replaceDisk("content", "from-content", func() {})
	r.restoreDirectory(shape.NewRestore{Path: r.from.at("")})
	sameRoot(t, r.from.at(""), asLink.tree)

	r.Do("POST", keepPolicy+"/disable", fields{}, 200, nil)
	for _, d := range []rootOfDay{asFolder, asLink} {
		r.restoreDirectory(shape.NewRestore{Path: r.from.at(""), AsOf: d.at, Delete: true})
		sameRoot(t, r.from.at(""), d.tree)
	}
}

func TestALinkThatWasAFolderForAWhileIsSafeAgain(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.shell(t, `mkdir letters; echo a > letters/a; echo b > notes; ln -s letters tax`)
	r.keeps(withoutLimit)
	r.plans("letters met", "notes met", "tax met")
	asLink := r.today()
	r.whileStopped(func() { r.from.shell(t, `rm tax; mkdir tax; echo c > tax/2027`) })
	r.plans("letters met", "notes met", "tax met")
	r.has(r.to, "tax/2027", "c\n")
	r.today()

	r.restoreDirectory(shape.NewRestore{Path: r.from.at(""), AsOf: asLink.at, Delete: true})
	sameRoot(t, r.from.at(""), asLink.tree)
	r.plans("tax met: not copied", "tax met: deleted", "letters met", "notes met")
	r.today("tax")
	r.todayWithLinks("tax")

	r.replaceDisk("content", "from-content", func() {})
	r.restoreDirectory(shape.NewRestore{Path: r.from.at("")})
	sameRoot(t, r.from.at(""), asLink.tree)
}

func TestAFolderWithOnlyAPipeLeftComesBackEmpty(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.shell(t, `mkdir desktop; echo a > desktop/old; echo b > notes`)
	r.keeps(refreshing)
	r.plans("desktop met", "notes met")
	r.today()
	r.whileStopped(func() { r.from.shell(t, `rm desktop/old; mkfifo desktop/pipe`) })
	empty := r.today("desktop")

	r.replaceDisk("content", "from-content", func() {})
	r.restoreDirectory(shape.NewRestore{Path: r.from.at("")})
	sameRoot(t, r.from.at(""), empty.tree, "--exclude=pipe")
}

package scrub

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/store"
)

func photo(i int) string { return fmt.Sprintf("photos/%02d/%05d", i/100, i) }

// photos commits a folder of several parts.
func (r *rig) photos() (id string) {
	for i := range 3500 {
		r.put(photo(i), fmt.Append(nil, "photo ", i))
	}
	r.start()
	return r.commit()
}

func (r *rig) column(query string, args ...any) (list []string) {
	r.must(r.db.View(r.t.Context(), func(tx store.Reader) (err error) {
		list, err = store.Column[string](tx, query, args...)
		return err
	}))
	return list
}

// coversTree compares the paths of the record and of the reading with the folder's.
func (r *rig) coversTree(tree *backend.Tree) {
	r.t.Helper()
	id := tree.Header.GetResource().GetResourceId()
	var want []string
	for _, e := range regularFiles(tree) {
		want = append(want, e.GetPath())
	}
	recorded := r.column(`SELECT f.value ->> 'p' FROM copy_files, json_each(files) f WHERE resource_id = ? ORDER BY first_path, f.key`, id)
	read := r.column(`SELECT path FROM read_files WHERE resource_id = ? ORDER BY path`, id)
	if !slices.Equal(recorded, want) || !slices.Equal(read, want) {
		r.t.Errorf("of %d files, %d are recorded and %d are read, or others", len(want), len(recorded), len(read))
	}
}

func TestRotIsFoundInEveryPartAfterTheFolderHasChanged(t *testing.T) {
	bubble(t, func(r *rig) {
		id := r.photos()
		r.scrubbed(id)
		for dir := range 20 { // the first two parts
			r.must(os.RemoveAll(filepath.Join(r.dir, filepath.Dir(photo(100*dir)))))
		}
		for i := range 2500 {
			r.put(fmt.Sprintf("photos/0/%05d", i), fmt.Append(nil, "early ", i))
		}
		r.commit()
		r.scrubbed(id)
		r.coversTree(r.hashed(id))

		r.flip("photos/0/00000", 0, 0)
		r.flip("photos/34/03499", 0, 0)
		r.scrubbed(id, "photos/0/00000 ROTTEN", "photos/34/03499 ROTTEN")
	})
}

func TestAScrubGoesOnInALaterPartAfterARestart(t *testing.T) {
	bubble(t, func(r *rig) {
		id := r.photos()
		r.ack.ScrubRate = 10 * leastBytes
		r.stop()
		r.start()
		r.order(id)
		if got := r.after(250*time.Second, id); !got.Scrubbing || got.RottenCount > 0 {
			r.t.Fatalf("it is not under way: %v", got)
		}
		r.kill()
		r.flip(photo(3400), 0, 0)
		r.setHook(func(op beneath.Op, name string) error {
			if op == beneath.OpRead && name < photo(2000) {
				r.t.Errorf("%s is read again", name)
			}
			return nil
		})
		r.start()
		if got := r.after(time.Hour, id); got.Scrubbing || got.RottenCount != 1 {
			r.t.Errorf("want one corrupt file: %v", got)
		}
	})
}

func TestAFolderThatABackupHasIsForgotten(t *testing.T) {
	bubble(t, func(r *rig) {
		id := r.photos()
		r.scrubbed(id)
		root := r.hashed(id).Location.RootID
		const known = `SELECT resource_id FROM copies UNION ALL SELECT resource_id FROM readings`
		r.must(r.Forget(r.t.Context(), root, func(place string) bool { return place != "photos" }))
		if len(r.column(known)) != 2 {
			r.t.Fatal("a folder beside the backup is forgotten")
		}
		r.must(r.Forget(r.t.Context(), root, func(place string) bool { return place == "photos" }))
		r.flip(photo(7), 0, 0)
		if got := r.after(time.Hour, id); !got.GetGone() || len(r.column(known)) > 0 {
			r.t.Errorf("it is still known: %v", got)
		}
	})
}

package e2e

import "testing"

func TestAnItemThatFailedWithoutAJobCanBeRedone(t *testing.T) {
	t.Parallel()
	r := newArchiveRig(t)
	r.nas.Put("content", "films/a", noise(1, 1000))
	r.start()
	r.settles("films single", r.nas)
	var batch struct{ ID, State string }
	r.Do("POST", "/batches", map[string]any{"operation": "transfer", "source": r.nas.ID, "target": r.vault.ID,
		"select": map[string]any{"all": true}, "policies": map[string]any{"keep_free_bytes": 1}}, 202, &batch)
	r.Eventually("the preview", func() bool {
		r.Do("GET", "/batches/"+batch.ID, nil, 200, &batch)
		return batch.State != "previewing"
	})
	r.nas.Put("content", "films/not previewed", noise(2, 1000))
	r.Do("POST", "/batches/"+batch.ID+"/start", "{}", 200, nil)
	const failed = "item has failed"
	r.Eventually("the failure", func() bool { return r.statusSays(failed) })
	r.copied("films")
	if r.statusSays(failed) {
		t.Error("the batch still needs attention")
	}
}

package work

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/verify"
)

// copiedFile is the version of a source file that the copy has.
type copiedFile struct {
	sha256 [sha256.Size]byte
	key    hashcache.Key // of the file when this step read it; zero if the backend did
	known  bool
}

// copiedList has the files of a tree by index. A map would take twice the memory.
type copiedList []copiedFile

func (l copiedList) at(index int64) copiedFile {
	if index >= int64(len(l)) {
		return copiedFile{}
	}
	return l[index]
}

// copiedFiles finds, by index, the digests of the versions that the copy has. Without a torrent they are part of the content
// revision, which the server has compared with the copy. A torrent's files must match its piece hashes, as those of the copy
// did in VERIFY. A client's word is no proof of that, since it does not notice writes; read reports that they were read here.
func (w *Worker) copiedFiles(ctx context.Context, t *daemon.Task, tree *backend.Tree) (files copiedList, read bool, err error) {
	about, err := w.o.Backend.Describe(ctx)
	if err != nil {
		return nil, false, err
	}
	want := requestedSet(t.Job)
	files = make(copiedList, tree.Files.Len())
	proven := !about.Client && tree.Digest != nil
	for i := 0; proven && i < tree.Files.Len(); i++ {
		f := tree.Files.Entry(i)
		if !want.Contains(f.GetIndex()) || f.GetKind() != pb.FileKind_FILE_KIND_REGULAR || f.GetLogicalBytes() == 0 {
			continue
		}
		digest, known := tree.Digest(i)
		files[i] = copiedFile{sha256: digest, known: known}
		proven = known && f.GetCompletedBytes() == f.GetLogicalBytes()
	}
	if proven {
		return files, false, nil
	}
	files, err = w.readTorrent(ctx, t, tree)
	return files, true, err
}

// readTorrent proves the requested files of the source by the torrent's piece hashes.
func (w *Worker) readTorrent(ctx context.Context, t *daemon.Task, tree *backend.Tree) (copiedList, error) {
	root, err := w.root(tree.Location.RootID, "content root of the resource")
	if err != nil {
		return nil, err
	}
	content, err := w.heldContent(ctx, t.Job, t.Job.Definition.GetSource().GetResourceId(), tree)
	if err != nil {
		return nil, err
	}
	if content.Torrent == nil {
		return nil, failure(pb.ErrorCode_ERROR_CODE_UNSUPPORTED, "the backend has neither digests of the content nor a torrent file, so the source "+
			"cannot be checked; nothing was evicted")
	}
	requested := content.Selected
	content.Want, content.Selected = nil, func(i int) bool { return requested(i) && !neverMade(tree.Files.Entry(i)) }
	result, err := w.read(ctx, t, content, lyingAt(root, tree))
	if err == nil {
		err = w.proveEdges(ctx, t.Job, content.Torrent, lyingAt(root, tree), pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE, result)
	}
	if err != nil && codeOf(err) == pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE {
		d := detailOf(err)
		return nil, failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, fmt.Sprintf("the source is not what was copied: %s; nothing was evicted. If it "+
			"was edited, save the edited file elsewhere; then put the original back (recheck the torrent in its client) and evict again", d.GetMessage()),
			"path", d.GetDetails()["path"])
	}
	if err != nil {
		return nil, err
	}
	files := make(copiedList, len(result.Files))
	for i := range result.Files {
		if f := &result.Files[i]; f.State == verify.Complete && f.Digested {
			files[i] = copiedFile{sha256: f.SHA256, key: hashcache.KeyOf(f.Stat), known: true}
		}
	}
	return files, nil
}

// asCopied makes sure that the files which are about to be released are the copied versions, and gives each entry the digest
// that PURGE compares. A file that was touched since it was read is read again.
func (w *Worker) asCopied(ctx context.Context, r *beneath.Root, files []daemon.JournalEntry, copied copiedList) error {
	if err := w.recall(ctx, files, copied); err != nil {
		return err
	}
	c := checker{w: w}
	for i := range files {
		f := &files[i]
		st, there, err := found(r, f.Name)
		if err != nil {
			return err
		}
		want := copied.at(f.Index)
		if !want.known {
			want.sha256 = sha256.Sum256(nil) // only empty files have no digest
		}
		ok := there && same(*f, st)
		if f.SHA256 = fmt.Sprintf("%x", want.sha256); ok && isLink(st) {
			f.SHA256, err = c.digest(ctx, r, f.Name, st)
		} else if ok && hashcache.KeyOf(st) != want.key {
			f.CtimeNs = 0
			ok, err = c.unchanged(ctx, r, f.Name, *f, st)
		}
		if err != nil {
			return err
		}
		if !ok {
			return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, f.Name+" has changed since it was copied; nothing was evicted", "path", f.Name)
		}
	}
	return nil
}

// recall notes which files the backend has read in their present state.
func (w *Worker) recall(ctx context.Context, files []daemon.JournalEntry, copied copiedList) error {
	if w.o.Cache == nil {
		return nil
	}
	for some := range slices.Chunk(files, hashcache.MaxBatch) {
		keys := make([]hashcache.Key, len(some))
		for i, f := range some {
			keys[i] = keyOf(f)
		}
		err := w.o.Cache.Get(ctx, keys, func(i int, v hashcache.Value) {
			f := copied.at(some[i].Index)
			if f.known && v.Digested && v.SHA256 == f.sha256 {
				copied[some[i].Index].key = keys[i]
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// digestOfZeros is the digest of padding.
func digestOfZeros(size uint64) string {
	h, block := sha256.New(), make([]byte, 32<<10)
	for ; size > 0; size -= min(size, uint64(len(block))) {
		h.Write(block[:min(size, uint64(len(block)))])
	}
	return fmt.Sprintf("%x", h.Sum(nil))
}

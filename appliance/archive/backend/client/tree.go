package client

import (
	"context"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
)

// ContentTree implements backend.Backend. It reads no content but the pieces that selected and unselected files share.
func (b *Backend) ContentTree(ctx context.Context, id string, o backend.TreeOptions) (*backend.Tree, error) {
	v, err := b.current(ctx, id)
	if err != nil {
		return nil, err
	}
	if _, err := b.known(ctx, v, o); err != nil {
		return nil, err
	}
	tree, err := v.Tree(ctx, &archivepb.ResourceRef{ResourceId: id, Identity: v.Meta.Identity()})
	if err != nil {
		return nil, err
	}
	h := tree.Header
	h.BackendState = v.t.state(v.Incomplete() == nil)
	if v.partfileName != "" {
		h.Partfile = &archivepb.PartfileFacts{Present: true, Bytes: uint64(v.Partfile.Size), PieceBytes: uint64(v.Meta.PieceBytes),
			PieceCount: uint32(v.Meta.Pieces), PiecesStored: uint32(v.stored)}
	}
	if o.Thorough || !o.NoSharers {
		if h.SharedWith, err = b.sharedWith(ctx, v, o.Thorough, func(int) bool { return true }); err != nil {
			return nil, err
		}
	}
	if h.DeletedAtLimit, err = b.deletesAtLimit(ctx, &v.t); err != nil {
		return nil, err
	}
	b.memory.looked(v, h.ContentRevision, b.o.Clock.Now())
	v.raw = nil
	return tree, nil
}

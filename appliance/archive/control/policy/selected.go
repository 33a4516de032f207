package policy

import (
	"slices"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// Selected returns the test for the resources of a daemon that some policy selects.
func Selected(tx store.Reader, source uuid.UUID) (func(*pb.ResourceSummary) bool, error) {
	policies, err := selectPolicies(tx)
	return func(r *pb.ResourceSummary) bool { return anySelects(policies, source, r) }, err
}

func anySelects(policies []*Policy, source uuid.UUID, r *pb.ResourceSummary) bool {
	return slices.ContainsFunc(policies, func(p *Policy) bool { return p.Rule.Source == source && p.Rule.Selection.Fits(r) })
}

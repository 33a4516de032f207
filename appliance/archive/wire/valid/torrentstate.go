package valid

import (
	"math"

	pb "signalbox/appliance/archive/archivepb"
)

func (c *checker) amount(field string, v float64) {
	c.must(v >= 0 && !math.IsInf(v, 0), field, "must be finite and not negative")
}

func (c *checker) shareLimits(m *pb.ShareLimits) {
	optional(c, "ratio", m.Ratio, (*checker).shareLimit)
	optional(c, "seeding_minutes", m.SeedingMinutes, (*checker).shareLimit)
	optional(c, "idle_minutes", m.IdleMinutes, (*checker).shareLimit)
	known(c, "action", m.Action, pb.LimitAction_name)
	known(c, "mode", m.Mode, pb.LimitMode_name)
}

func (c *checker) shareLimit(m *pb.ShareLimit) {
	c.amount("value", m.Value)
	c.must(!m.Unlimited || m.Value == 0, "value", "must be 0 with unlimited")
}

func (c *checker) seeding(m *pb.SeedingFacts) { c.amount("ratio", m.Ratio) }

func (c *checker) traits(m *pb.BackendTraits) {
	c.size("kind", m.Kind, 1, 64)
	c.size("version", m.Version, 0, 128)
	c.sizes("deleting_categories", m.DeletingCategories, 1, 8192)
	c.sizes("keeping_categories", m.KeepingCategories, 1, 8192)
	chosen(c, "rereads", m.Rereads, pb.Reread_name)
	chosen(c, "rereads_partial", m.RereadsPartial, pb.Reread_name)
}

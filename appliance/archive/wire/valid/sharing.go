package valid

import pb "signalbox/appliance/archive/archivepb"

// With these limits a SHARING query and its answer each fit the smallest envelope.
const (
	MaxSearchMarks = 1500
	MaxFileUsers   = 20
)

func (c *checker) fileSearch(m *pb.FileSearch) {
	c.must(len(m.Marks) <= MaxSearchMarks, "marks", "must have at most "+itoa(MaxSearchMarks)+" elements")
}

func (c *checker) sharing(m *pb.Sharing) {
	c.must(len(m.Marks) <= MaxSearchMarks, "marks", "must have at most "+itoa(MaxSearchMarks)+" elements")
	c.must(len(m.Users) <= MaxFileUsers, "users", "must have at most "+itoa(MaxFileUsers)+" elements")
	each(c, "users", m.Users, (*checker).fileUser)
}

func (c *checker) fileUser(m *pb.FileUser) {
	c.size("resource_id", m.ResourceId, 1, MaxResourceID)
	c.size("name", m.Name, 0, 1024)
}

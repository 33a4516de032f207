//go:build unix

package history_test

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/snapshot"
)

// year has files in directories of 100, two levels down. Its snapshots share 36,500 edits, of which each tenth replaces a file by a new one.
func year(b *testing.B, files, snapshots int) *disk {
	d, random := newDisk(b), rand.New(rand.NewPCG(1, 2))
	dirs, tops, root := make([]map[string]any, files/100), make([]map[string]any, 20), map[string]any{}
	store := func(i int) { tops[i%20][fmt.Sprint("folder-", i)] = d.page(dirs[i]) }
	for i := range tops {
		tops[i] = map[string]any{}
	}
	for i := range dirs {
		dirs[i] = map[string]any{}
		for j := range 100 {
			dirs[i][fmt.Sprintf("Letter %d to r\u00e9seau.txt", i*100+j)] = fmt.Sprint(i, j)
		}
		store(i)
	}
	for s := range snapshots {
		edited := map[int]bool{}
		for e := range 36_500 / snapshots {
			i := random.IntN(len(dirs))
			name := fmt.Sprintf("Letter %d to r\u00e9seau.txt", i*100+random.IntN(100))
			if random.IntN(10) == 0 {
				delete(dirs[i], name)
				name = fmt.Sprintf("note %d-%d.txt", s, e)
			}
			dirs[i][name], edited[i%20] = fmt.Sprint(s, name), true
			store(i)
		}
		for i, top := range tops {
			if edited[i] || s == 0 {
				root[fmt.Sprint("top-", i)] = d.page(top)
			}
		}
		d.add(snapshot.Snapshot{Time: noon.Add(365 * 24 * time.Hour / time.Duration(snapshots) * time.Duration(s)), Tree: d.page(root), Files: int64(files)})
	}
	return d
}

func cpuTime() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // it fails only for a bad argument
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

func BenchmarkAYear(b *testing.B) {
	for _, size := range []struct{ files, snapshots int }{{20_000, 365}, {200_000, 365}, {200_000, 8760}} {
		b.Run(fmt.Sprintf("files=%d/snapshots=%d", size.files, size.snapshots), func(b *testing.B) {
			d := year(b, size.files, size.snapshots)
			for _, c := range []struct {
				name string
				q    *pb.BackupQuery
			}{
				{"list", &pb.BackupQuery{Topic: log, Limit: 50}},
				{"ls", &pb.BackupQuery{Topic: files, Path: "top-7/folder-7", AsOf: timestamppb.New(day(100))}},
				{"diff", &pb.BackupQuery{Topic: changes, Since: timestamppb.New(day(0)), Limit: 500}},
				{"versions", &pb.BackupQuery{Topic: versions, Path: "top-7/folder-7/Letter 707 to r\u00e9seau.txt", WithNewest: true}},
				{"search", &pb.BackupQuery{Topic: search, Words: "letter 1234", Limit: 500}},
			} {
				b.Run(c.name, func(b *testing.B) {
					b.ReportAllocs()
					before := cpuTime()
					for b.Loop() {
						if d.ask(c.q).GetTotal() == 0 {
							b.Fatal("nothing is listed")
						}
					}
					b.ReportMetric((cpuTime()-before).Seconds()/float64(b.N), "cpu-s/op")
				})
			}
		})
	}
}

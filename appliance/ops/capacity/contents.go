package capacity

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"strings"

	"signalbox/store"
)

// contents is an estimate of what the database holds.
type contents struct {
	used   int64              // the database's size at the time; 0: not estimated yet
	shares map[string]float64 // of that size, by part
	tasks  float64
}

func (c contents) differs(used int64) bool { return max(used-c.used, c.used-used) > c.used/50 }

func (c contents) bytes(part string, used int64) int64 { return int64(c.shares[part] * float64(used)) }

// partOf goes by the names of the tables.
func partOf(table string) string {
	switch first, _, _ := strings.Cut(table, "_"); strings.TrimSuffix(first, "s") {
	case "task", "event":
		return partHistory
	case "room":
		return partRooms
	case "archive", "daemon", "inventory", "content":
		return partArchive
	case "audit":
		return partAudit
	}
	return partOther
}

// estimateContents reads a bounded number of pages of each table and index, where SQLite's dbstat would read them all.
func estimateContents(ctx context.Context, db store.Lane, used int64) (contents, error) {
	var trees []btree
	if err := db.View(ctx, func(tx store.Reader) (err error) { trees, err = selectBtrees(tx); return err }); err != nil {
		return contents{}, err
	}
	c := contents{used: used, shares: map[string]float64{}}
	var total float64
	for _, tree := range trees {
		if err := db.View(ctx, func(tx store.Reader) error {
			// With a fixed seed, a table that has not changed does not seem to.
			pages, rows, err := sampleTree(tx, rand.New(rand.NewPCG(1, 1)), tree.root, sampledLeaves, 0)
			c.shares[partOf(tree.table)] += pages
			if total += pages; tree.name == "tasks" {
				c.tasks = rows
			}
			return err
		}); err != nil {
			return contents{}, err
		}
	}
	for part := range c.shares {
		c.shares[part] /= total
	}
	return c, nil
}

const (
	sampledLeaves = 128
	maxDepth      = 20 // SQLite's own limit
)

// sampleTree estimates the pages and rows below a page from at most so many of its leaves. A damaged page counts as an empty
// one: finding those is the integrity check's job. See https://sqlite.org/fileformat2.html#b_tree_pages.
func sampleTree(tx store.Reader, random *rand.Rand, no int64, leaves, depth int) (pages, rows float64, err error) {
	page, err := selectPage(tx, no)
	if err != nil || len(page) == 0 || depth > maxDepth {
		return 1, 0, err
	}
	children, cells, overflow := parsePage(page)
	if len(children) == 0 {
		return float64(1 + overflow), float64(cells), nil
	}
	pages = 1
	groups := min(leaves, len(children))
	for i := range groups {
		group := children[i*len(children)/groups : (i+1)*len(children)/groups]
		p, r, err := sampleTree(tx, random, group[random.IntN(len(group))], leaves/groups, depth+1)
		if err != nil {
			return 0, 0, err
		}
		pages, rows = pages+p*float64(len(group)), rows+r*float64(len(group))
	}
	return pages, rows, nil
}

// parsePage returns the children of an interior page, or the cells of a leaf and how many overflow pages these have.
func parsePage(page []byte) (children []int64, cells, overflow int64) {
	const interiorIndex, interiorTable, leafIndex, leafTable = 2, 5, 10, 13
	size := int64(len(page))
	u16 := func(at int64) int64 { return int64(binary.BigEndian.Uint16(page[at:])) }
	u32 := func(at int64) int64 { return int64(binary.BigEndian.Uint32(page[min(at, size-4):])) }
	if cells = u16(3); 12+2*cells > size {
		return nil, 0, 0
	}
	maxLocal, minLocal := size-35, (size-12)*32/255-23
	switch page[0] {
	case interiorIndex, interiorTable:
		for i := range cells {
			children = append(children, u32(u16(12+2*i)))
		}
		return append(children, u32(8)), 0, 0
	case leafIndex:
		maxLocal = (size-12)*64/255 - 23
	case leafTable:
	default:
		return nil, 0, 0
	}
	for i := range cells {
		var payload int64
		at := min(u16(8+2*i), size)
		for _, b := range page[at:min(at+5, size)] {
			if payload = payload<<7 | int64(b&0x7f); b < 0x80 {
				break
			}
		}
		if payload > maxLocal {
			if overflow += (payload - minLocal) / (size - 4); minLocal+(payload-minLocal)%(size-4) > maxLocal {
				overflow++
			}
		}
	}
	return nil, cells, overflow
}

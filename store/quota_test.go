package store

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/kit/fault"
)

// The kernel refuses a child's writes beyond the first MiB of a file: a large transaction fails, a small one would fit.
func TestUsedUpQuotaIsAFullDisk(t *testing.T) {
	needs.Linux(t)
	t.Parallel()
	if strconv.IntSize != 64 {
		t.Skip("the filter knows the arguments of pwrite on 64-bit systems only")
	}
	full := fmt.Sprintln(fault.Unavailable, "fatal: false")
	for errno, want := range map[unix.Errno]struct {
		told  string
		items []string
	}{
		unix.ENOSPC: {full, []string{"small"}},
		unix.EDQUOT: {full, []string{"small"}},
		unix.EFBIG:  {full, []string{"small"}},
		unix.EIO:    {fmt.Sprintln(fault.OutcomeUnknown, "fatal: true"), nil},
	} {
		o := tempOptions(t)
		out, err := child(t, "quota", o.Path, strconv.Itoa(int(errno))).CombinedOutput()
		if err != nil || !strings.HasPrefix(string(out), want.told) {
			t.Errorf("%v: %q, %v; want %q", errno, out, err, want.told)
		}
		if got := itemNames(t, openWith(t, o)); !slices.Equal(got, want.items) {
			t.Errorf("%v: the database holds %v, want %v", errno, got, want.items)
		}
	}
}

func childQuota(path, errno string) error {
	n, err := strconv.Atoi(errno)
	if err := errors.Join(err, refuseWritesBeyond(1<<20, uint32(n))); err != nil {
		return err
	}
	db, err := Open(background, Options{Path: path, Schema: testSchema})
	if err != nil {
		return err
	}
	err = db.Update(background, "test", func(tx *Tx) error {
		_, err := tx.Exec("INSERT INTO items(name, data) VALUES('large', zeroblob(2000000))")
		return err
	})
	fmt.Println(fault.CodeOf(err), "fatal:", db.Update(background, "test", insert("small")) != nil)
	return nil
}

package beneath

import (
	"errors"
	"fmt"
	"strings"

	"golang.org/x/sys/unix"

	"signalbox/appliance/archive/files/xattr"
)

var errNoProc = errors.New("extended attributes cannot be reached without /proc")

// byPath runs call with a path to the name that passes through no link. Before Linux 6.13 no call for attributes takes a directory's
// handle, and opening the file instead would need the right to read it, and break other programs' leases.
func (r *Root) byPath(op Op, name string, call func(path string) error) error {
	return r.named(op, name, func(fd int, base string) error {
		dir := fmt.Sprintf("/proc/self/fd/%d", fd)
		err := call(dir + "/" + base)
		if err == unix.ENOENT && unix.Access(dir, unix.F_OK) == unix.ENOENT {
			return errNoProc
		}
		return err
	})
}

// sized asks for the size of an answer, and then for the answer.
func sized(get func(buf []byte) (int, error)) (string, error) {
	n, err := get(nil)
	if err != nil || n == 0 {
		return "", err
	}
	buf := make([]byte, n)
	if n, err = get(buf); err == unix.ERANGE {
		return "", unix.EAGAIN // it has grown meanwhile
	} else if err != nil {
		return "", err
	}
	return string(buf[:n]), nil
}

// Xattrs reads the ACLs and extended attributes of a name that a copy carries. A file system without them gives none.
func (r *Root) Xattrs(name string) (set xattr.Set, err error) {
	err = r.byPath(OpGetXattr, name, func(path string) error {
		list, err := sized(func(buf []byte) (int, error) { return unix.Llistxattr(path, buf) })
		if err == unix.EOPNOTSUPP || err == unix.ENOSYS {
			return nil
		} else if err != nil || list == "" {
			return err
		}
		set = xattr.Set{}
		for attr := range strings.SplitSeq(list, "\x00") {
			if !xattr.Carried(attr) {
				continue
			}
			switch value, err := sized(func(buf []byte) (int, error) { return unix.Lgetxattr(path, attr, buf) }); err {
			case nil:
				set[attr] = value
			case unix.ENODATA, unix.EOPNOTSUPP: // removed meanwhile, or listed by a mount that does not serve it
			default:
				return err
			}
		}
		return nil
	})
	return set, err
}

// SetXattrs gives a file or directory exactly the ACLs of want, and adds its other attributes. What the file system or the account
// cannot store is left out, so it returns what the name has afterwards. ACLs change the mode: set that next, and pass it through
// want.Narrow if the ACL is missing.
func (r *Root) SetXattrs(name string, want xattr.Set) (xattr.Set, error) {
	have, err := r.Xattrs(name)
	if err != nil || have.Meets(want) {
		return have, err
	}
	st, err := r.Lstat(name)
	if err != nil {
		return nil, err
	}
	// The mask must not become the group's rights when an ACL goes, and the owner must be able to write.
	if err := r.Chmod(name, have.Narrow(st.Mode.Perm())|st.Special|0o200); err != nil && !CannotKeep(err) {
		return nil, err
	}
	for attr, value := range want.WithACLsOf(nil) {
		if err := r.putXattr(name, attr, value); err != nil {
			return nil, err
		}
	}
	for _, attr := range []string{xattr.DefaultACL, xattr.AccessACL} {
		if have[attr] != "" {
			if err := r.RemoveXattr(name, attr); err != nil && !CannotKeep(err) {
				return nil, err
			}
		}
		if want[attr] != "" {
			if err := r.putXattr(name, attr, want[attr]); err != nil {
				return nil, err
			}
		}
	}
	return r.Xattrs(name)
}

// RemoveXattr removes one extended attribute.
func (r *Root) RemoveXattr(name, attr string) error {
	return r.byPath(OpSetXattr, name, func(path string) error { return unix.Lremovexattr(path, attr) })
}

// putXattr ignores a refusal. ext4 answers ENOSPC to attributes that exceed one block.
func (r *Root) putXattr(name, attr, value string) error {
	err := r.byPath(OpSetXattr, name, func(path string) error { return unix.Lsetxattr(path, attr, []byte(value), 0) })
	if CannotKeep(err) || errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.E2BIG) || errors.Is(err, unix.ERANGE) {
		return nil
	}
	return err
}

func (p *prober) xattrs() error {
	const attr = "user.signalbox"
	if err := p.put("attributed"); err != nil {
		return err
	}
	have, err := p.root.SetXattrs(p.dir+"attributed", xattr.Set{attr: "1", xattr.AccessACL: xattr.SampleACL})
	p.KeepsXattrs, p.KeepsACLs = have[attr] != "", have.HasACL()
	return err
}

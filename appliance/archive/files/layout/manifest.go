package layout

import (
	"encoding/hex"
	"path"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/wire/frame"
	"signalbox/appliance/archive/wire/frame/canonical"
	"signalbox/appliance/archive/wire/valid"
)

// The most bytes of a manifest and of a marker.
const (
	MaxManifest = 256 << 20
	MaxMarker   = 64 << 10
)

// Dir is a job directory whose manifest was accepted.
type Dir struct {
	Root     *beneath.Root
	Name     string // relative to the root
	Manifest *pb.TransferManifest
	SHA256   string // of the manifest's bytes
	Bytes    uint64 // of the manifest

	// From ReadTorrent on, if the job has a torrent:
	Metainfo []byte
	Torrent  *torrent.Metainfo
}

// Path returns the name in the root of a file that the manifest names.
func (d *Dir) Path(name string) string { return OnDisk(d.Root, d.Name, name) }

// Seal completes a job directory whose other files are durable: the manifest, then the marker. What a receiver would refuse is not
// written.
func Seal(root *beneath.Root, m *pb.TransferManifest, now time.Time) (*Dir, error) {
	if err := ValidateManifest(m, Expect{}); err != nil {
		return nil, err
	}
	content, err := frame.Marshal(m)
	switch {
	case err != nil:
		return nil, invalid(ManifestFile, "%w", err)
	case len(content) > MaxManifest:
		return nil, invalid(ManifestFile, "%d bytes, at most %d can be written", len(content), MaxManifest)
	}
	d := &Dir{Root: root, Name: JobDir(m.JobId, m.Attempt), Manifest: m, SHA256: canonical.SumOf(content), Bytes: uint64(len(content))}
	marker, err := frame.Marshal(d.marker(timestamppb.New(now)))
	if err != nil {
		return nil, invalid(MarkerFile, "%w", err)
	}
	if err := root.WriteFile(d.Path(ManifestFile), content); err != nil {
		return nil, err
	}
	return d, root.WriteFile(d.Path(MarkerFile), marker)
}

func (d *Dir) marker(written *timestamppb.Timestamp) *pb.ReadyMarker {
	m := d.Manifest
	return &pb.ReadyMarker{Format: valid.ManifestFormat, JobId: m.JobId, Attempt: m.Attempt, ManifestSha256: d.SHA256, ManifestBytes: d.Bytes,
		PayloadFiles: m.Totals.PayloadFiles, PayloadLogicalBytes: m.Totals.PayloadLogicalBytes, WrittenAt: written}
}

// Receive reads marker, manifest and torrent file of a job directory; NOT_FOUND if one is missing. The payload is left to VERIFY.
func Receive(root *beneath.Root, name string, exp Expect) (*Dir, error) {
	d, err := open(root, name, exp)
	if err != nil {
		return nil, err
	}
	return d, d.ReadTorrent()
}

func open(root *beneath.Root, name string, exp Expect) (*Dir, error) {
	marker, err := root.ReadFile(path.Join(name, MarkerFile), MaxMarker)
	if err != nil {
		return nil, err
	}
	manifest, err := root.ReadFile(path.Join(name, ManifestFile), MaxManifest)
	if err != nil {
		return nil, err
	}
	return Accept(root, name, marker, manifest, exp)
}

// Accept checks the marker and the manifest that are meant for a job directory. The manifest's digest is compared before it is parsed.
func Accept(root *beneath.Root, name string, marker, manifest []byte, exp Expect) (*Dir, error) {
	d := &Dir{Root: root, Name: name, Manifest: &pb.TransferManifest{}, SHA256: canonical.SumOf(manifest), Bytes: uint64(len(manifest))}
	ready := &pb.ReadyMarker{}
	if v := frame.DecodeFile(marker, ready); v != nil {
		return nil, failure(v.Code, d.Path(MarkerFile), "%w", v)
	}
	switch {
	case d.SHA256 != ready.ManifestSha256:
		return nil, invalid(d.Path(ManifestFile), "has SHA-256 %s, the marker says %s", d.SHA256, ready.ManifestSha256)
	case exp.ManifestSHA256 != "" && d.SHA256 != exp.ManifestSHA256:
		return nil, invalid(d.Path(ManifestFile), "has SHA-256 %s, the evidence says %s", d.SHA256, exp.ManifestSHA256)
	}
	if v := frame.DecodeFile(manifest, d.Manifest); v != nil {
		return nil, failure(v.Code, d.Path(ManifestFile), "%w", v)
	}
	if id, attempt, ok := ParseJobDir(path.Base(name)); ok {
		exp.JobID, exp.Attempt = id, attempt
	}
	if err := ValidateManifest(d.Manifest, exp); err != nil {
		return nil, err
	}
	if !frame.Equal(ready, d.marker(ready.WrittenAt)) {
		return nil, invalid(d.Path(MarkerFile), "job_id, attempt, manifest_bytes and the totals: must be those of the manifest")
	}
	return d, nil
}

// ReadTorrent reads the torrent file, if the manifest names one. It must be the torrent of the job.
func (d *Dir) ReadTorrent() (err error) {
	i := slices.IndexFunc(d.Manifest.Artifacts, isMetainfo)
	if i < 0 {
		return nil
	}
	artifact, id := d.Manifest.Artifacts[i], d.Manifest.Source.GetResource().GetIdentity()
	name := d.Path(artifact.Payload)
	if d.Metainfo, err = d.Root.ReadFile(name, torrent.MaxMetainfoBytes); err != nil {
		return err
	}
	if sum := canonical.SumOf(d.Metainfo); sum != artifact.Sha256 {
		return failure(integrity, name, "has SHA-256 %s, the manifest says %s", sum, artifact.Sha256)
	}
	if d.Torrent, err = torrent.Parse(d.Metainfo); err != nil {
		return invalid(name, "is not a torrent file: %w", err)
	}
	if got, want := hex.EncodeToString(d.Torrent.InfoSHA256[:]), d.Manifest.Fingerprints.GetInfoSha256(); got != want {
		return invalid(name, "its info dictionary has SHA-256 %s, the manifest says %s", got, want)
	}
	for _, hash := range [][2]string{{d.Torrent.V1Hex(), id.GetInfohashV1()}, {d.Torrent.V2Hex(), id.GetInfohashV2()}} {
		if got, want := hash[0], hash[1]; want != "" && got != want {
			return invalid(name, "is the torrent %q, the job is about %s", got, want)
		}
	}
	return nil
}

// File is a payload or an artifact.
type File struct {
	Name   string // relative to the job directory
	Bytes  int64
	Data   int64 // without holes
	SHA256 string
}

// Files lists what the manifest says that the directory holds.
func (d *Dir) Files() (files []File) {
	for _, f := range d.Manifest.Files {
		if f.Payload != "" {
			files = append(files, File{f.Payload, int64(f.LogicalBytes), int64(f.AllocatedBytes), f.Sha256})
		}
	}
	for _, a := range d.Manifest.Artifacts {
		files = append(files, File{a.Payload, int64(a.Bytes), int64(a.Bytes), a.Sha256})
	}
	return files
}

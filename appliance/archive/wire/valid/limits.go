package valid

import (
	"math"

	pb "signalbox/appliance/archive/archivepb"
)

// Limits of fields that their senders keep to (archive 2.4, 5.1, 6.7, 11).
const (
	MaxAddresses      = 16
	MaxAddressBytes   = 260 // a host name and a port
	MaxCapabilities   = 64
	MaxDrives         = 64
	MaxFilesBeside    = 10
	MaxFindings       = 200
	MaxGroups         = 256
	MaxLinks          = 10
	MaxMarks          = 8
	MaxQueryResources = 1000
	MaxReports        = 200
	MaxResourceID     = 160
	MaxResourceMounts = 16
	MaxScrubAge       = 3650 * day
	MaxUnhashed       = 1000
	// MaxCounter bounds revisions and sequences: they only grow, one by one, and both sides keep them in 64 bits with a sign.
	MaxCounter = math.MaxInt64 >> 8
)

// With these limits, a group of torrents, a SHARING query and its answer each fit the smallest envelope.
const (
	MaxSharedRuns  = 200
	MaxSearchMarks = 1500
	MaxFileUsers   = 20
)

// Sizes and counts of archive 5.2.
const (
	// RegistrationBytes is the longest frame before the registration, and of a RegisterResponse.
	RegistrationBytes = 512 << 10

	MinEnvelopeBytes, DefaultEnvelopeBytes, MaxEnvelopeBytes             = 64 << 10, 1 << 20, 4 << 20
	MinChunkEntries, DefaultChunkEntries, MaxChunkEntries                = 50, 500, 2000
	MinOutboundEnvelopes, DefaultOutboundEnvelopes, MaxOutboundEnvelopes = 64, 256, 1024
	MinOutboundBytes, DefaultOutboundBytes, MaxOutboundBytes             = 1 << 20, 8 << 20, 32 << 20
	MinActiveCursors, DefaultActiveCursors, MaxActiveCursors             = 16, 256, 512

	// MaxFilesPerTree is the number of files of one content tree.
	MaxFilesPerTree = 200_000
)

// DefaultLimits returns the limits that a side offers unless it is told otherwise.
func DefaultLimits() *pb.Limits {
	return &pb.Limits{
		MaxEnvelopeBytes:     DefaultEnvelopeBytes,
		MaxChunkEntries:      DefaultChunkEntries,
		MaxOutboundEnvelopes: DefaultOutboundEnvelopes,
		MaxOutboundBytes:     DefaultOutboundBytes,
		MaxActiveCursors:     DefaultActiveCursors,
	}
}

// LowerLimits returns the lower of both offers, field by field (archive 2.5).
func LowerLimits(a, b *pb.Limits) *pb.Limits {
	return &pb.Limits{
		MaxEnvelopeBytes:     min(a.GetMaxEnvelopeBytes(), b.GetMaxEnvelopeBytes()),
		MaxChunkEntries:      min(a.GetMaxChunkEntries(), b.GetMaxChunkEntries()),
		MaxOutboundEnvelopes: min(a.GetMaxOutboundEnvelopes(), b.GetMaxOutboundEnvelopes()),
		MaxOutboundBytes:     min(a.GetMaxOutboundBytes(), b.GetMaxOutboundBytes()),
		MaxActiveCursors:     min(a.GetMaxActiveCursors(), b.GetMaxActiveCursors()),
	}
}

-- Up to 0.5.0, only the start of a summary's problem (field 16) said that all files of a folder were busy. Without all_busy (field 75),
-- such a folder would count as emptied until its daemon lists it again.
UPDATE daemon_resources SET summary = CAST(summary || x'd80401' AS BLOB) WHERE protobuf_text(summary, 16) GLOB 'busy:*';

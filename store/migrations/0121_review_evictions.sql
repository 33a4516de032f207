-- Since 0.5.0, ignore patterns leave out fewer files, and an upgrade must not make a policy evict more. Saving or enabling a policy
-- under 0.5.0 has set git_patterns. The patterns for system litter mean what they did.
UPDATE archive_policies SET rule = json_set(rule, '$.review_evictions', json('true'))
WHERE rule ->> 'give_up' IS NOT NULL AND rule ->> 'git_patterns' IS NULL
  AND EXISTS (SELECT 1 FROM json_each(rule, '$.ignore') WHERE value NOT IN ('.DS_Store', '._*', '.AppleDouble/', '.Spotlight-V100/',
    '.Trashes/', '.fseventsd/', '.TemporaryItems/', 'Thumbs.db', 'desktop.ini', '$RECYCLE.BIN/', 'System Volume Information/', '@eaDir/',
    '\#recycle/', '\#snapshot/', '@Recycle/', '.@__thumb/', '.Trash-*/', 'lost+found/'));

UPDATE archive_policies SET rule = json_remove(rule, '$.git_patterns') WHERE rule ->> 'git_patterns' IS NOT NULL;

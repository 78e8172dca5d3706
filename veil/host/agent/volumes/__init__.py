"""Makes and removes the directories that containers find under their mount paths."""

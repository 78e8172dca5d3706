"""A build reads the files of Flux as instructions. They get no controllers, and are not stored."""

# `make site`. The pages keep their paths in the repository, so their links work in both places.
site_name: Veil
docs_dir: !ENV SITE_SOURCES
use_directory_urls: false
strict: true
hooks: [navigation.py]
plugins:
  - search: { separator: '[\s\-.,:/()`]+' } # a field is found by its last name
validation:
  anchors: warn
  unrecognized_links: warn
  nav: { omitted_files: ignore }
theme:
  name: material
  font: false
  features: [content.code.copy, navigation.indexes, navigation.prune, search.highlight]
markdown_extensions:
  - tables
  - pymdownx.superfences
  - toc:
      permalink: true
      toc_depth: 2
      slugify: !!python/object/apply:pymdownx.slugs.slugify { kwds: { case: lower } } # as GitHub names headings

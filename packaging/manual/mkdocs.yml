# `make manual` builds the pages of docs/ into a site that works from a directory, without a server
# or a network. The themes of MkDocs need one of those for their search, so the site has its own.
site_name: clusd
docs_dir: ../../docs
site_dir: ../../dist/manual
strict: true
use_directory_urls: false
theme:
  name: null
  custom_dir: theme
  search_index_only: true
plugins: [search]
hooks: [navigation.py, pages.py, search.py]
extra:
  version: !ENV [VERSION, ""]

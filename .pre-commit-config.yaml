# The hooks call the make targets, so they use the same tools as CI.
repos:
  - repo: local
    hooks:
      - id: lint
        name: ruff, mypy and import-linter
        entry: make lint
        language: system
        files: '\.py$|pyproject\.toml$'
        pass_filenames: false
      - id: workflows
        name: actionlint
        entry: make lint-workflows
        language: system
        files: '^\.github/workflows/'
        pass_filenames: false

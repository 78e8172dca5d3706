"""Makes ``python -m veil`` run the ``veil`` command."""

from veil.cli.main import main

if __name__ == "__main__":
    main()

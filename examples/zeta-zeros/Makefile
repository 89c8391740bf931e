mpmath-1.3.0-py3-none-any.whl:
	python3 -m pip download --no-deps --only-binary :all: --platform any --python-version 3.11 --requirement requirements.txt
